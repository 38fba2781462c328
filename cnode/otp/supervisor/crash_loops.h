// CrashLoops: the restart intensity of single children, and the backoff of those that exceed it.
//
// A child is `counted` from its first failure. It is in backoff once it has failed more than
// `intensity` times within `period`, or has failed to start that often in a row. From then on each
// failure doubles its delay. It is forgotten when it has run for a whole period.
//
// Invariant: a child has at most one timer, for its next attempt or for the end of that period.
//
// A child's delay also ends when it moves to another node. If it has failed for lack of a module or
// function that exists by now, as under a code reloader, a call or `ensure_started` restarts it at
// once.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <unordered_map>

#include "otp/supervisor/intensity.h"
#include "supervisorring/term.h"

namespace supervisorring {

inline constexpr Duration kFirstBackoff = std::chrono::milliseconds(500);
inline constexpr Duration kLongestBackoff = std::chrono::seconds(30);
// So many losses with its worker process in a row may be the child's fault before it backs off.
inline constexpr std::int64_t kToleratedFaults = 10;

// Returns between half of `longest` and all of it. Consecutive numbers give unrelated results.
Duration with_jitter(Duration longest, std::uint64_t number);

// A child that waits for its next attempt to start.
struct FailingChild {
  Term id, reason;
  std::optional<Instant> next_attempt;  // nullopt: one is under way
  bool exceeds_intensity = true;
};

class CrashLoops {
 public:
  using Place = std::uint64_t;  // of the child in the supervisor's table
  enum class Failed : std::uint8_t { running, starting };

  CrashLoops(std::int64_t intensity, std::int64_t period_s)
      : intensity_(intensity), period_s_(period_s) {}

  void set_intensity(std::int64_t intensity, std::int64_t period_s);

  // Counts the failure. Returns the delay, or nullopt if the child is to be restarted at once.
  std::optional<Duration> failed(Place, const Term& id, const Term& reason, Failed, Instant now);
  // Counts a loss that the child may have caused. Once faults_recur(), failed() tolerates nothing.
  void faulted(Place place, const Term& id, const Term& reason, Instant now) {
    ++loop_of(place, id, reason, now).faults;
  }
  bool faults_recur(Place) const;
  // Puts the child into backoff whatever its count.
  void back_off(Place, const Term& id, const Term& reason, Instant now);
  void attempting(Place);
  void started(Place, Instant now);
  void forget(Place);
  // Returns a child whose next attempt is due.
  std::optional<Place> take_due(Instant now);

  std::optional<Instant> next_timeout() const;
  bool is_in_backoff(Place) const;
  // nullopt: the child is not in backoff, or runs.
  std::optional<FailingChild> find(Place) const;
  std::vector<FailingChild> all() const;

 private:
  struct Loop {
    RestartIntensity intensity;
    Term id = {}, reason = {};
    std::int64_t failed_starts = 0;  // in a row
    std::int64_t faults = 0;
    Duration backoff = {};  // before jitter; zero: it is only counted
    bool runs = false;
    std::optional<Instant> timer = {};
  };

  Loop& loop_of(Place, const Term& id, const Term& reason, Instant now);
  Duration delay(Place, Loop&, Instant now);
  void set_timer(Place, Loop&, std::optional<Instant>);

  std::int64_t intensity_, period_s_;
  std::unordered_map<Place, Loop> loops_;
  std::set<std::pair<Instant, Place>> timers_;
};

}  // namespace supervisorring
