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

WallMs time_of_run(const Term& time) {
  constexpr std::int64_t kLatest = Duration::max() / 2 / std::chrono::milliseconds(1);
  if (time.to_int64() < 0 || time.to_int64() > kLatest) throw BadTerm("expected a time of day");
  return WallMs{time.to_int64()};
}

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

Term ClockHistory::to_term(Instant instant) const {
  using supervisorring::to_term;
  std::vector<Term> runs;
  runs.reserve(runs_.size());
  for (const Run& run : runs_)
    runs.push_back(tuple(to_term(run.first), to_term(run.last),
                         to_term(run.base + instant.time_since_epoch())));
  return Term::list(std::move(runs));
}

bool ClockHistory::inherit(const Term& other, Instant instant) {
  const auto given = other.elements();
  if (runs_.size() > 1 || given.size() <= runs_.size() || given.size() > kMaxClockRuns)
    return false;
  std::deque<Run> runs;
  for (const Term& run : given)
    runs.push_back({time_of_run(run[0]), time_of_run(run[1]),
                    time_of_run(run[2]) + -instant.time_since_epoch()});
  if (!empty() && std::chrono::abs(runs[0].base - runs_[0].base) > RingTime::kTolerance)
    return false;
  runs_ = std::move(runs);
  steps_ += runs_.size() - 1;
  return true;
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
