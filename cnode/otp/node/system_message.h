// Answers to the functions of `sys`, which come as {system, From, Request}. What a process here
// cannot do is refused with {notsup, What}.
#pragma once

#include "otp/node/process.h"

namespace supervisorring {

enum class Suspended : bool { no, yes };

inline bool is_system_message(const Term& message) { return message.is_tagged("system", 3); }

struct SystemStatus {
  std::string header;
  Term dictionary, parent, state;
  Suspended suspended = Suspended::no;
};

// Answers sys:get_status/1 in the format of a gen_server.
void answer_status(ProcessContext&, const Term& from, const SystemStatus&);

// Answers sys:get_state/1. REQUIRES: `from` is {Pid, Tag}.
void answer_state(ProcessContext&, const Term& from, Term state);

// REQUIRES: is_system_message(message)
void answer_system_message(ProcessContext&, const Process&, const Term& message);

}  // namespace supervisorring
