#include "supervision/timers/clock_history.h"

#include <algorithm>
#include <cstddef>

#include "cluster/crdt/mutation.h"
#include "otp/node/ring_time.h"

namespace supervisorring {
namespace {

constexpr std::size_t kMaxClockRuns = 64;
// Another member may have stepped back so much sooner, and have stored its new time meanwhile.
constexpr Duration kStepsLieApart = std::chrono::minutes(1);
// A smaller part of a timer's length is not worth a write.
constexpr int kNegligiblePart = 100;

}  // namespace

void ClockHistory::note(Instant instant, WallMs now) {
  const WallMs base = now + -instant.time_since_epoch();
  if (!runs_.empty()) {
    Run& current = runs_.front();
    if (std::chrono::abs(base - current.base) <= RingTime::kTolerance) {
      current = {current.first, now, base};
      return;
    }
    current.last = current.base + instant.time_since_epoch();
    ++steps_;
  }
  runs_.push_front({now, now, base});
  if (runs_.size() > kMaxClockRuns) runs_.pop_back();
}

bool ClockHistory::is_settled() const {
  return !runs_.empty() && runs_.front().last - runs_.front().first >= kSettlesAfter;
}

std::chrono::milliseconds ClockHistory::doubt() const {
  std::chrono::milliseconds most{};
  for (const Run& run : runs_) {
    const auto ahead = runs_.front().base - run.base;
    if (runs_.front().last - run.last - ahead < kSettlesAfter) most = std::max(most, ahead);
  }
  return most;
}

// After a step back, several runs have shown the same time. The latest of them counts.
std::chrono::milliseconds ClockHistory::shift_of(WallMs since, WallMs now) const {
  constexpr Duration kMargin = RingTime::kTolerance;
  for (std::size_t index = 0; index < runs_.size(); ++index) {
    const Run& run = runs_[index];
    const auto shift = runs_.front().base - run.base;
    const bool is_oldest = index + 1 == runs_.size();
    const bool went_back = !is_oldest && runs_[index + 1].base > run.base;
    if (since > (index == 0 ? now : run.last) + kMargin) continue;
    if (since + (went_back ? kStepsLieApart : kMargin) >= run.first) return shift;
    // A clock is often corrected just after a boot, and was not the one of older rows then.
    if (is_oldest && shift.count() > 0 && run.last - run.first >= kSettlesAfter) return shift;
  }
  return std::min(now - since, std::chrono::milliseconds::zero());
}

std::optional<WallMs> ClockHistory::corrected(WallMs since, WallMs due, WallMs now) const {
  const auto shift = shift_of(since, now);
  const auto size = std::chrono::abs(shift);
  const auto tolerance = std::chrono::floor<std::chrono::milliseconds>(RingTime::kTolerance);
  if (size <= std::max(tolerance, (due - since) / kNegligiblePart) ||
      mutated(Mutation::stored_times))
    return std::nullopt;
  return std::max(now, shifted(due, shift));
}

}  // namespace supervisorring
