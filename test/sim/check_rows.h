// In a bank with rows, the store has one row for each entry of an account's journal and no other,
// and the account's record has their size. So the rows add up to its balance (counter_state.h).
#pragma once

#include <optional>
#include <string>

#include "supervisorring/term.h"

namespace supervisorring::sim {

// `stored` is {Bytes, SideRows} with the lazy rows, or [] if nothing is saved.
std::optional<std::string> check_rows(const Term& journal, const Term& stored);

}  // namespace supervisorring::sim
