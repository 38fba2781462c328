// Answers to sys:get_state/1 and sys:get_status/1 of any process here; they come as {system, From,
// Request}. Every other request is refused.
#pragma once

#include "node/process.h"

namespace supervisorring {

enum class Suspended : bool { no, yes };

inline bool is_system_message(const Term& message) { return message.is_tagged("system", 3); }

// The status of sys:get_status/1, as sys:format_status makes it.
Term system_status(const Term& pid, const Term& module, const Term& parent, Term data,
                   Suspended suspended = Suspended::no);

// Answers sys:get_state/1.
void answer_state(ProcessContext&, const Term& from, Term state);

// REQUIRES: is_system_message(message)
void answer_system_message(ProcessContext&, const Process&, const Term& message);

}  // namespace supervisorring
