// WriteTimer: how long the writes of one file take.
#pragma once

#include <algorithm>
#include <optional>
#include <utility>

#include "supervisorring/time.h"

namespace supervisorring::store {

// A disk hangs when a write has not ended for so long.
inline constexpr Duration kDiskHangs = std::chrono::seconds(3);

class WriteTimer {
 public:
  // While a write is open, this does nothing.
  void begin(Instant now) { began_ = began_.value_or(now); }
  void end(Instant now) {
    previous_ = std::exchange(last_, open_for(now));
    began_.reset();
    ended_ = now;
  }

  Duration open_for(Instant now) const { return now - began_.value_or(now); }
  Duration last() const { return last_; }
  // Returns the shorter of the last two writes, or zero if the file has been idle since.
  Duration usual(Instant now) const {
    return now - ended_ < kForgetAfter ? std::min(last_, previous_) : Duration::zero();
  }

 private:
  static constexpr Duration kForgetAfter = std::chrono::seconds(30);

  std::optional<Instant> began_;
  Instant ended_{};
  Duration last_{}, previous_{};
};

}  // namespace supervisorring::store
