// The type of a delay or timeout that a program passes to the library.
//
// A Duration holds 292 years, so the implicit conversion of milliseconds::max() to it would
// overflow. Every std::chrono duration of the standard converts to an AnyDuration exactly.
#pragma once

#include <algorithm>
#include <chrono>

#include "supervisorring/time.h"

namespace supervisorring::detail {

#ifdef __SIZEOF_INT128__
using AnyDuration = std::chrono::duration<__int128_t, std::nano>;
#else
using AnyDuration = Duration;  // A 32-bit platform has no wider integer.
#endif

// A longer wait counts as this one, which can be added to an Instant twice without an overflow.
inline constexpr Duration kLongestDuration = std::chrono::years(100);
// Erlang's `receive ... after` raises timeout_value for a longer time.
inline constexpr std::chrono::milliseconds kLongestBeamTimeout{4'294'967'295};

constexpr Duration saturated(AnyDuration time) {
  return std::clamp<AnyDuration>(time, -kLongestDuration, kLongestDuration);
}

// Rounds up, so that a timer is never early.
constexpr std::chrono::milliseconds saturated_ms(AnyDuration time) {
  using std::chrono::milliseconds;
  using AnyMilliseconds = std::chrono::duration<AnyDuration::rep, std::milli>;
  return std::clamp<AnyMilliseconds>(std::chrono::ceil<AnyMilliseconds>(time), milliseconds::min(),
                                     milliseconds::max());
}

}  // namespace supervisorring::detail
