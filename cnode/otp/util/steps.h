// Counts the elements that loops over a whole table have visited on this thread. A test compares
// the count at two sizes, which tells a quadratic cost without a clock.
#pragma once

#include <cstdint>

namespace supervisorring {

inline thread_local std::uint64_t steps_taken = 0;

}  // namespace supervisorring
