// ChildExits: stops the instances that a local Supervisor has, and tells it of their exits.
//
// An exit that a handoff or the stop of this member has caused is not final. So it deletes neither
// the child nor its checkpoints.
#pragma once

#include <cstdint>
#include <unordered_map>

#include "supervision/supervisor/local_parts.h"

namespace supervisorring {

// What has made an instance exit, if that was not its own choice.
enum class ExitCause : std::uint8_t { unknown, member_stops, link };

// These are of a plain child that has run, and has exited with a reason that is no error.
struct ExitFacts {
  RestartType restart;
  ExitCause cause = ExitCause::unknown;
  bool was_transferred = false;  // A handoff has read its state.
};

enum class ExitVerdict : std::uint8_t {
  counts,         // It is an exit as in OTP.
  moves,          // Its handoff goes on.
  is_left,        // Its next owner starts it. A restart here would miss what has stopped already.
  restarts_free,  // It restarts, which counts for no intensity.
};

constexpr ExitVerdict judge_exit(const ExitFacts& exit) {
  if (exit.restart == RestartType::permanent) return ExitVerdict::counts;
  if (exit.was_transferred) return ExitVerdict::moves;
  if (exit.restart == RestartType::temporary || exit.cause == ExitCause::unknown)
    return ExitVerdict::counts;
  return exit.cause == ExitCause::link ? ExitVerdict::restarts_free : ExitVerdict::is_left;
}

// A keeper reports {'$not_final', stop | link, Reason} if it knows that the exit was not the
// child's choice (erl/supervisor/supervisorring_bystanders.erl). This returns the reason itself.
inline const Term& unmarked(const Term& reported) {
  return reported.is_tagged("$not_final", 3) ? reported[2] : reported;
}

class ChildExits {
 public:
  explicit ChildExits(const SupParts& parts) : parts_(parts) {}

  void stop(ProcessContext&, const SupExitChild&);
  void exited(ProcessContext&, const Term& pid, const Term& reported);
  // An exit signal `shutdown` may be about to reach that C++ instance, for the cause `stop` or
  // `link`.
  void warn(const Term& pid, const Term& cause, Instant now);

 private:
  struct Warning {
    Term cause;
    Instant until;
  };

  ExitCause take_cause(const Term& pid, const Term& reported, Instant now);

  const SupParts& parts_;
  SupervisorState& sup_ = parts_.sup;
  std::unordered_map<Term, Warning> warned_;  // by pid
};

}  // namespace supervisorring
