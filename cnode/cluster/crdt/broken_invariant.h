// The result of a state machine's check_invariants(): the rule that it has broken, if any.
//
// The unit tests and the simulator ask after each input. A running node never does.
#pragma once

#include <optional>
#include <string_view>

namespace supervisorring {

using BrokenInvariant = std::optional<std::string_view>;

}  // namespace supervisorring
