// A takeover: a class loads the state of a server whose module another member runs.
//
// That BEAM will get the server back, so a class that cannot hold all of the module's state refuses
// it, and a BEAM serves it instead (supervision/supervisor/takeovers.h). Without such a BEAM,
// the class passes on what it does not know.
#pragma once

#include "supervisorring/term.h"

namespace supervisorring::takeover {

// A module whose servers have only rows or timers saves such a state.
inline bool is_empty_state(const Term& state) {
  return state.is_atom("nil") || state.is_atom("undefined") || state.is_nil() ||
         ((state.is_map() || state.is_tuple()) && state.size() == 0);
}

}  // namespace supervisorring::takeover
