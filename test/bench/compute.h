// The computation that bench_engine.cpp and bench_by_hand.cpp share.
#pragma once

#include <cstdint>
#include <ctime>

// Uses so much CPU time on this thread, and returns that number.
inline std::int64_t compute_for(std::int64_t microseconds) {
  const auto used = [] {
    timespec time{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return time.tv_sec * 1'000'000 + time.tv_nsec / 1000;
  };

  // The inner loop keeps the time out of the kernel.
  for (const auto until = used() + microseconds; used() < until;) {
    for (volatile int step = 0; step < 3000;) step = step + 1;
  }
  return microseconds;
}
