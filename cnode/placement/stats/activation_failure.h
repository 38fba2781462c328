// Tells from its reason whether an activation has failed by accident or on purpose.
#pragma once

#include <algorithm>
#include <cstdint>
#include <initializer_list>

#include "supervisorring/term.h"

namespace supervisorring {

enum class ActivationFailure : std::uint8_t {
  refusal,    // The member cannot run the server.
  exception,  // The application's code has raised, or a call in it has exited.
  stop,       // It has given a reason of its own, such as not_found.
  shutdown,   // The same, with a reason that is no error in OTP.
};

inline ActivationFailure classify_activation_failure(const Term& reason) {
  using enum ActivationFailure;
  const bool has_detail = reason.is_tuple() && reason.size() >= 2;
  const Term& tag = has_detail ? reason[0] : reason;
  const auto is_among = [&](std::initializer_list<const char*> names) {
    return std::ranges::any_of(names, [&](const char* name) { return tag.is_atom(name); });
  };

  if (reason.is_binary() || is_among({"bad_state", "max_active", "backoff", "quarantined", "undef",
                                      "not_saved", "system_limit"}))
    return refusal;

  // An error comes with its stack trace, and the exit of a call with {Module, Function, Arguments}.
  const Term detail = has_detail ? reason[1] : Term();
  const bool has_stack = detail.is_proper_list() && detail.size() > 0 && detail[0].is_tuple(4);
  const bool has_call = detail.is_tuple(3) && detail[2].is_proper_list();
  if (!tag.is_atom() || has_stack || has_call ||
      is_among({"cpp_exception", "bad_return_value", "version_changed", "timeout"}))
    return exception;

  return is_among({"normal", "shutdown", "ignore"}) ? shutdown : stop;
}

}  // namespace supervisorring
