// Hints about the code of a server on demand, which are logged once for each class.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "supervisorring/term.h"

namespace supervisorring::server {

enum class Hint : std::uint8_t { transient_state, saved_failure };
// Returns true once for each hint and module. It is thread-safe.
bool claim_hint(Hint, const Term& module);

// Returns a warning if the state is the module's first with a pid or a closure.
std::optional<std::string> transient_state_hint(const Term& module, const Term& state,
                                                BytesView encoded);

}  // namespace supervisorring::server
