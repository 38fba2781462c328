// The exit reasons of a C++ child that has ended with its worker process, or has ended that.
//
// Such a loss is no crash of the child. It counts for no restart intensity, and restarts no group.
// That also holds for a process that gets one of these reasons through a link. A child backs off if
// it may have caused too many losses in a row (crash_loops.h).
#pragma once

#include <chrono>
#include <string_view>

#include "supervisorring/term.h"

namespace supervisorring::lost {

// A call or a start is repeated this often after a death without a culprit, since it may be the
// cause. erl/server/supervisorring_server_call.erl has the same number.
inline constexpr int kMaxRetries = 2;
// A C node ends so soon after it has failed the faulting call. erl/calls/supervisorring_call.erl
// has the same time.
inline constexpr std::chrono::nanoseconds kEndsWithin = std::chrono::seconds(2);

// The child's own code has faulted.
inline Term by_own_fault(std::string_view text) { return tuple(atom("cpp_fault"), binary(text)); }
inline bool is_own_fault(const Term& reason) { return reason.is_tagged("cpp_fault", 2); }

// Another child has faulted, or the process was replaced.
inline Term as_bystander() { return tuple(atom("shutdown"), atom("workers_restarted")); }

// Nothing shows which child is the cause.
inline Term as_suspect(std::string_view text) {
  return tuple(atom("shutdown"), tuple(atom("workers_died"), binary(text)));
}
inline bool is_suspect(const Term& reason) {
  return reason.is_tagged("shutdown", 2) && reason[1].is_tagged("workers_died", 2);
}
// Returns the reason with which a request fails after its last retry. REQUIRES: is_suspect(reason)
inline Term convicted(const Term& reason) { return tuple(atom("cpp_fault"), reason[1][1]); }

// The request that was under way may have caused the loss.
inline bool may_be_cause(const Term& reason) { return is_own_fault(reason) || is_suspect(reason); }
inline bool is_loss(const Term& reason) { return may_be_cause(reason) || reason == as_bystander(); }

}  // namespace supervisorring::lost
