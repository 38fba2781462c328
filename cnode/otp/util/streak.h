// Streak: tells failures that keep coming from a burst, and from occasional ones.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "supervisorring/time.h"

namespace supervisorring {

// Work that nobody waits for stands still after this time, which leaves 5 of 30 s to report it.
inline constexpr Duration kStalledAfter = std::chrono::seconds(25);

class Streak {
 public:
  // A failover is over sooner.
  static constexpr Duration kLasting = std::chrono::seconds(10);
  // One caller with twice the default timeout fails more often than this.
  static constexpr Duration kLongestGap = std::chrono::seconds(12);

  void add(Instant now, std::uint64_t failures = 1) {
    if (!is_current(now)) {
      first_ = now;
      count_ = 0;
    }
    last_ = std::max(last_, now);
    count_ += failures;
  }
  void end() { count_ = 0; }

  bool is_current(Instant now) const { return count_ > 0 && now - last_ < kLongestGap; }
  bool is_lasting(Instant now) const { return is_current(now) && last_ - first_ >= kLasting; }
  Instant first() const { return first_; }
  Instant last() const { return last_; }
  std::uint64_t count() const { return count_; }

 private:
  Instant first_{}, last_{};
  std::uint64_t count_ = 0;
};

}  // namespace supervisorring
