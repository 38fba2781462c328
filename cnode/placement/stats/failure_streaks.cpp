#include "placement/stats/failure_streaks.h"

#include <algorithm>
#include <utility>

namespace supervisorring {
namespace {

constexpr std::uint64_t kSuccessesPerFailure = 20;

}  // namespace

void FailureStreaks::failed(Failure failure, std::uint64_t count, Instant now) {
  if (!of_all_.is_current(now)) successes_owed_ = 0;
  // Otherwise the occasional failures after an outage would continue its streak for hours.
  if (now - halved_at_ >= Streak::kLasting) {
    halved_at_ = now;
    successes_owed_ /= 2;
  }
  of_all_.add(now, count);
  successes_owed_ += count * kSuccessesPerFailure;

  OfId entry{{}, std::move(failure.reason), std::move(failure.whole_reason)};
  if (const auto known = by_id_.find(failure.id); known != by_id_.end())
    entry.streak = known->second.streak;
  entry.streak.add(now, count);

  by_id_.erase(failure.id);
  if (by_id_.size() == kMaxIds) by_id_.erase(by_id_.begin());
  by_id_.try_emplace(failure.id, std::move(entry));
}

void FailureStreaks::count_successes(std::uint64_t count) {
  successes_owed_ -= std::min(count, successes_owed_);
  if (successes_owed_ == 0) of_all_.end();
}

void FailureStreaks::end_streak_of(const Term& id) {
  if (by_id_.empty()) return;
  if (const auto known = by_id_.find(id); known != by_id_.end()) known->second.streak.end();
}

std::vector<FailureStreaks::Failure> FailureStreaks::where(const auto& holds) const {
  std::vector<Failure> found;
  for (const auto& [id, entry] : by_id_)
    if (holds(entry.streak)) found.push_back({id, entry.reason, entry.whole_reason});
  std::ranges::reverse(found);
  return found;
}

std::vector<FailureStreaks::Failure> FailureStreaks::remembered(Instant now) const {
  return where([&](const Streak& streak) { return now - streak.last() < kRemembered; });
}

std::vector<FailureStreaks::Failure> FailureStreaks::of_failing_ids(Instant now) const {
  return where([&](const Streak& streak) { return keeps_failing(streak, now); });
}

std::vector<FailureStreaks::Failure> FailureStreaks::lasting(Instant now) const {
  if (!keeps_failing(of_all_, now)) return of_failing_ids(now);
  return where([&](const Streak& streak) { return now - streak.last() < Streak::kLongestGap; });
}

std::optional<std::string> FailureStreaks::last_reason_of(const Term& id, Instant now) const {
  const auto known = by_id_.find(id);
  if (known == by_id_.end() || now - known->second.streak.last() >= kRemembered)
    return std::nullopt;
  return known->second.reason;
}

}  // namespace supervisorring
