// StartAnswer: whether a child runs after start_child/2 or restart_child/2, by what they answer.
#pragma once

#include "supervisorring/term.h"

namespace supervisorring {

struct StartAnswer {
  enum class Kind : std::uint8_t {
    started,
    ran_already,  // with that id: {error, {already_started, Pid}}
    is_there,     // in the supervisor's table, and not started by this call
    failed,
  };
  Kind kind = Kind::failed;
  Term pid = {};  // of the first two; [] when the start function answered ignore

  bool runs() const { return kind == Kind::started || kind == Kind::ran_already; }
};

inline StartAnswer read_start_answer(const Term& answer) {
  const auto runs = [](StartAnswer::Kind kind, const Term& pid) {
    return StartAnswer{kind, pid.is_pid() ? pid : Term()};
  };
  if (answer.is_tagged("ok", 2) || answer.is_tagged("ok", 3))
    return runs(StartAnswer::Kind::started, answer[1]);
  if (!answer.is_tagged("error", 2)) return {};
  const Term& why = answer[1];
  if (why.is_tagged("already_started", 2)) return runs(StartAnswer::Kind::ran_already, why[1]);
  for (const char* there : {"running", "restarting", "already_present"})
    if (why.is_atom(there)) return {StartAnswer::Kind::is_there};
  return {};
}

}  // namespace supervisorring
