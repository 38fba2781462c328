// The commands by which native_process.h steers a C++ child.
//
// Each is a call or a message {Control, Command, Argument...}. Control is a reference that only the
// NativeRuntime knows, so no other process can give one.
#pragma once

#include <cstdint>
#include <utility>

#include "supervisorring/term.h"

namespace supervisorring {

enum class NativeCommand : std::uint8_t {
  // The end of the process answers these two.
  stop,
  wait,
  released,  // It goes to the janitor.

  // These bring a state, or announce a migrate function.
  release,
  await_load,
  write_piece,
  conflict,
  expect_transfer,
  free_name,

  // These begin and end a ChildHandoff, which takes all that follow.
  pause,
  resume,

  is_idle,
  seal,
  unseal,
  read_piece,
  halt,
  forward,
  // The handoff sends itself these.
  pause_limit,
  grace_over,
  forward_limit,
  by_way_in,
};

template <class... Arguments>
Term command_term(const Term& control, NativeCommand command, Arguments&&... arguments) {
  return tuple(control, integer(static_cast<int>(command)), std::forward<Arguments>(arguments)...);
}

inline bool is_command(const Term& control, const Term& term) {
  return term.is_tuple() && term.size() >= 2 && term[0] == control;
}

inline NativeCommand command_in(const Term& term) {
  return static_cast<NativeCommand>(term[1].to_int64());
}

}  // namespace supervisorring
