// RestartIntensity: when a supervisor gives up on its children.
//
// More than `intensity` restarts within `period` end the supervisor. Counted as OTP's
// supervisor:add_restart/1 counts: in whole seconds. The restart that is added counts, and so does
// one that is exactly `period` old.
#pragma once

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "supervisorring/time.h"

namespace supervisorring {

class RestartIntensity {
 public:
  // REQUIRES: intensity >= 0, period_s >= 1
  RestartIntensity(std::int64_t intensity, std::int64_t period_s)
      : intensity_(intensity), period_s_(period_s) {}

  // Adds a restart; false when it is one too many. REQUIRES: `now` not before that of an earlier
  // call.
  bool add(Instant now, std::int64_t restarts = 1);
  // How many restarts each second had, the oldest first.
  using History = std::vector<std::pair<Instant, std::int64_t>>;
  void take_over(const History&);  // of a predecessor. REQUIRES: no add() yet.
  History history() const;
  // Restarts still counted after the last add().
  std::int64_t counted() const { return counted_; }

 private:
  struct Second {
    std::int64_t at;
    std::int64_t restarts;
  };
  std::int64_t intensity_;
  std::int64_t period_s_;
  std::deque<Second> seconds_;  // oldest first; invariant: the sum of `restarts` is counted_
  std::int64_t counted_ = 0;
};

}  // namespace supervisorring
