// Epoch: orders the instances of one child.
#pragma once

#include <cstdint>

namespace supervisorring {

// A fencing token. The epochs of a later view are above all those of an earlier one.
enum class Epoch : std::int64_t { none = 0 };
constexpr Epoch next(Epoch epoch) { return Epoch{static_cast<std::int64_t>(epoch) + 1}; }

}  // namespace supervisorring
