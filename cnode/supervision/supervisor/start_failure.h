// StartFailure: why a start has failed, and what its owner does about that.
#pragma once

#include <cstdint>

#include "cluster/member/store_result.h"
#include "placement/stats/activation_failure.h"

namespace supervisorring {

struct StartFailure {
  enum class Kind : std::uint8_t {
    interrupted,    // The store, a kill or a lost program has ended it. The child is not to blame.
    unknown_state,  // The saved state has a version or a format that this code does not know.
    unfit_state,    // The class cannot hold some part of the saved state.
    class_fault,    // A C++ class is missing, or has thrown.
    exception,      // Other code of the application has raised.
    refusal,        // The child has given a reason of its own, or a limit is reached.
  };

  explicit StartFailure(Term why) : reason(std::move(why)) {
    const auto is = [this](const char* tag) { return reason.is_tagged(tag, 2); };
    if (is_refused_claim(reason) || reason.is_atom("killed") || reason.is_atom("noproc") ||
        is("already_started") || is("no_program") ||
        (reason.is_tuple(2) && reason[0].is_tagged("no_program", 2)))
      kind = Kind::interrupted;
    else if (is("bad_state"))
      kind = reason[1].is_binary() ? Kind::unfit_state : Kind::unknown_state;
    else if (is("cpp_exception") || is("bad_argument") || reason.is_tagged("no_cpp_class", 3))
      kind = Kind::class_fault;
    else if (classify_activation_failure(reason) == ActivationFailure::exception)
      kind = Kind::exception;
  }

  // It is the same for every caller.
  bool is_of_state() const { return kind == Kind::unknown_state || kind == Kind::unfit_state; }

  Term reason;  // as users see it
  Kind kind = Kind::refusal;
};

enum class StartRemedy : std::uint8_t { retry, fail, ask_a_beam, ask_every_member };

constexpr StartRemedy remedy_for(StartFailure::Kind kind) {
  using enum StartFailure::Kind;
  if (kind == interrupted) return StartRemedy::retry;
  // Another member may have newer code.
  if (kind == unknown_state || kind == unfit_state) return StartRemedy::ask_every_member;
  // One BEAM is enough, since the fault may as well be in the id.
  return kind == refusal ? StartRemedy::fail : StartRemedy::ask_a_beam;
}

}  // namespace supervisorring
