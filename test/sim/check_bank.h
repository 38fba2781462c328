// In a bank, each increment that has counted has paid its payee once and in order, and has
// fired its timer once. Nothing else has, so the total is conserved (counter_state.h).
#pragma once

#include <map>
#include <optional>
#include <string>

#include "supervisorring/term.h"

namespace supervisorring::sim {

// Returns what is wrong with the journals, which are by id. REQUIRES: nothing is pending.
std::optional<std::string> check_bank(const std::map<std::string, Term>& journals);

}  // namespace supervisorring::sim
