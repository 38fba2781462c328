// ClockHistory: the steps of the ring's time that the members have seen. They tell how much time
// has elapsed since a stored reading of it.
//
// Pure: the caller passes the time.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

#include "worker/server/server_protocol.h"

namespace supervisorring {

class ClockHistory {
 public:
  // A time that has run for so long without a step is believed.
  static constexpr Duration kSettlesAfter = std::chrono::minutes(10);

  // Call it regularly, and after each change of the ring's time.
  void note(Instant, WallMs now);
  // Returns the history for a member that starts, and so has missed the steps.
  Term to_term(Instant) const;
  // Takes it in place of a history that knows less, and returns true if so. Throws BadTerm.
  bool inherit(const Term&, Instant);
  bool empty() const { return runs_.empty(); }

  // It changes with each step.
  std::uint64_t steps() const { return steps_; }
  bool is_settled() const;
  // Returns how far the time is ahead of any that has counted within kSettlesAfter.
  std::chrono::milliseconds doubt() const;

  // Returns when the length of time from `since` to `due` will have elapsed, or nullopt if that is
  // about `due`. In doubt, the answer is too late rather than too early.
  std::optional<WallMs> corrected(WallMs since, WallMs due, WallMs now) const;

 private:
  // A stretch of time without a step.
  struct Run {
    WallMs first, last;
    WallMs base;  // the time at the zero of the steady clock
  };

  std::chrono::milliseconds shift_of(WallMs since, WallMs now) const;

  std::deque<Run> runs_;  // the current one first
  std::uint64_t steps_ = 0;
};

}  // namespace supervisorring
