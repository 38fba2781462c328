// {ok, Value} and {error, Reason}, as Erlang functions answer.
#pragma once

#include "supervisorring/term.h"

namespace supervisorring {

inline Term ok_answer(Term value) { return tuple(atom("ok"), std::move(value)); }
inline Term error_answer(Term reason) { return tuple(atom("error"), std::move(reason)); }

// Why a call by erpc ended: Reason of {exit, {Reason, {Module, Function, Arguments}}}.
inline Term exit_reason(const Term& failed) {
  return failed.is_tagged("exit", 2) && failed[1].is_tuple(2) ? failed[1][0] : failed;
}

inline bool is_abnormal_stop(const Term& reason) {
  return !reason.is_atom("normal") && !reason.is_atom("shutdown") &&
         !reason.is_tagged("shutdown", 2);
}

}  // namespace supervisorring
