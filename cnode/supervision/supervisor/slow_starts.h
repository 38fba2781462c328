// Adds a child to its supervisor's list if its start has outlasted the request.
//
// With a handler or a pin, the caller's member stores the spec once the owner has answered
// (sup_request.cpp). It gives up after kChangeTimeout, and a repeat gets `already_started`. The
// child would then run without being in the list, and end at the next change of the ring.
//
// The local supervisor's process calls both functions. Their only state is in its timers.
#pragma once

#include "supervision/supervisor/spec_writer.h"

namespace supervisorring {

// The supervisor is about to get {start_new_child, Spec} from a caller that has that timeout.
void watch_for_slow_start(ProcessContext&, const SupervisorState&, const Term& spec);

// Returns false if the message is not from one of those timers.
bool handle_slow_start(ProcessContext&, const SupervisorState&, SpecWriter&, const Term& message);

}  // namespace supervisorring
