// The defaults of the limits in MemberSettings.
#pragma once

#include <cstddef>

#include "supervisorring/time.h"

namespace supervisorring {

// Bounds the starts that a change of the ring puts on the worker pool at once.
inline constexpr std::size_t kMaxStartsInFlight = 256;
// The default time for open calls to finish, and again for the user's migrate.
inline constexpr Duration kMigrateTimeout = std::chrono::seconds(10);

namespace handoff {
// Bounds the paused children, and their states in memory. Twice as many are paused while each pause
// lasts less than kShortPause.
inline constexpr std::size_t kMaxPaused = 64;
}  // namespace handoff

}  // namespace supervisorring
