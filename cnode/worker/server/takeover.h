// A takeover: a class loads the state of a server whose module another member runs.
//
// That BEAM will get the server back, so a class that cannot hold all of the module's state refuses
// it, and a BEAM serves it instead (supervision/supervisor/fallback_starts.h). Without such a BEAM,
// the class passes on what it does not know.
#pragma once

#include <string_view>

#include "supervisorring/term.h"

namespace supervisorring::takeover {

// The text of a {bad_state, Text} ends with one of these if the fault is in the class.
inline constexpr std::string_view kLacksField = "it would be dropped, since the C++ type lacks it";
inline constexpr std::string_view kSavesNothing = "the C++ class saves no state";

// A module whose servers have only rows or timers saves such a state.
inline bool is_empty_state(const Term& state) {
  return state.is_atom("nil") || state.is_atom("undefined") || state.is_nil() ||
         ((state.is_map() || state.is_tuple()) && state.size() == 0);
}

// Tells whether the class would also give a new server a state that the module cannot use.
inline bool is_unfit_class(const Term& reason) {
  if (!reason.is_tagged("bad_state", 2) || !reason[1].is_binary()) return false;
  return reason[1].bytes().ends_with(kLacksField) || reason[1].bytes().ends_with(kSavesNothing);
}

}  // namespace supervisorring::takeover
