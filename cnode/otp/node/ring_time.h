// RingTime: the time of day by which this node runs servers, timers and messages.
//
// It is the machine's clock plus a correction. When that clock steps, it goes on by elapsed time
// until the next set(). erl/base/supervisorring_time.erl is the same on a BEAM.
//
// The node's thread sets it, and any thread may read it.
#pragma once

#include <atomic>
#include <chrono>

#include "supervisorring/time.h"

namespace supervisorring {

class RingTime {
 public:
  using Micros = std::chrono::microseconds;
  // Clocks that differ by no more agree, and a smaller change of one clock is no step.
  static constexpr Micros kTolerance = std::chrono::seconds(2);

  // Returns the time of day at the zero of the steady clock. Only a step changes it.
  static Micros base_of(Time time) {
    return time.wall - std::chrono::duration_cast<Micros>(time.now.time_since_epoch());
  }

  Micros at(Time time) const {
    if (time.now >= until_.load()) return time.wall;
    const Micros correction = correction_.load();
    const Micros by_elapsed = base_.load() - base_of(time);
    const bool has_stepped = std::chrono::abs(by_elapsed - correction) > kTolerance;
    return time.wall + (has_stepped ? by_elapsed : correction);
  }
  // After `until`, the machine's clock counts again.
  void set(Time time, Micros correction, Instant until = Instant::max()) {
    base_.store(base_of(time) + correction);
    correction_.store(correction);
    until_.store(until);
  }
  bool is_permanent() const { return until_.load() == Instant::max(); }

  // The time has recently stepped ahead by so much, which may yet turn out to be wrong.
  Micros doubt() const { return doubt_.load(); }
  void set_doubt(Micros step) { doubt_.store(step); }

 private:
  std::atomic<Micros> base_{Micros::zero()};
  std::atomic<Micros> correction_{Micros::zero()};
  std::atomic<Micros> doubt_{Micros::zero()};
  std::atomic<Instant> until_{Instant::min()};
};

}  // namespace supervisorring
