// A relayed call: the owner of a server on demand activates it and makes the call, for a caller on
// another node that knows no instance. The caller would need a round trip for each.
//
// This is supervisorring_call:relay/1 on a C node, and the caller's side of it in C++.
// erl/calls/supervisorring_first_call.erl is the same on a BEAM. docs/internals/protocol.md has the
// grammar.
#pragma once

#include <cstdint>
#include <optional>

#include "otp/node/node.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

void define_relay(Node&, const Supervisors&);

// `child` is {Supervisor, Id}. The request must be one that can be repeated.
void relay_call(ProcessContext&, const Term& owner, const Term& child, const Term& request,
                Duration timeout, CallContinuation then);

// What the result of relay_call() means.
struct RelayOutcome {
  enum class Kind : std::uint8_t {
    called,       // `answer` is what a call of the instance would have given.
    not_started,  // The server cannot start, and `answer` has the reason.
    unsent,       // The caller has to find the instance itself.
  };
  struct Instance {
    Term pid;
    bool needs_ticket;  // of its member's gate
  };

  Kind kind = Kind::unsent;
  CallResult answer = {};
  std::optional<Instance> replied = {};

  static RelayOutcome of(const CallResult&);
};

}  // namespace supervisorring
