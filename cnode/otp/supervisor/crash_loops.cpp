#include "otp/supervisor/crash_loops.h"

#include <algorithm>

namespace supervisorring {

// The mixing is that of SplitMix64.
Duration with_jitter(Duration longest, std::uint64_t number) {
  number *= 0x9e3779b97f4a7c15U;
  number = (number ^ (number >> 30)) * 0xbf58476d1ce4e5b9U;
  number = (number ^ (number >> 27)) * 0x94d049bb133111ebU;
  const auto half = static_cast<std::uint64_t>(longest.count() / 2);
  return longest - Duration(static_cast<Duration::rep>((number ^ (number >> 31)) % (half + 1)));
}

CrashLoops::Loop& CrashLoops::loop_of(Place place, const Term& id, const Term& reason,
                                      Instant now) {
  const auto known = loops_.find(place);
  if (known != loops_.end() && known->second.runs && known->second.timer <= now) forget(place);
  Loop& loop = loops_.try_emplace(place, Loop{{intensity_, period_s_}}).first->second;
  loop.id = id;
  loop.reason = reason;
  loop.runs = false;
  set_timer(place, loop, std::nullopt);
  return loop;
}

std::optional<Duration> CrashLoops::failed(Place place, const Term& id, const Term& reason,
                                           Failed how, Instant now) {
  Loop& loop = loop_of(place, id, reason, now);
  if (how == Failed::starting) ++loop.failed_starts;
  const bool tolerated =
      loop.intensity.add(now) && loop.failed_starts <= intensity_ && !faults_recur(place);
  if (tolerated && loop.backoff == Duration::zero()) return std::nullopt;
  return delay(place, loop, now);
}

bool CrashLoops::faults_recur(Place place) const {
  const auto loop = loops_.find(place);
  return loop != loops_.end() && loop->second.faults > kToleratedFaults;
}

void CrashLoops::back_off(Place place, const Term& id, const Term& reason, Instant now) {
  delay(place, loop_of(place, id, reason, now), now);
}

Duration CrashLoops::delay(Place place, Loop& loop, Instant now) {
  loop.backoff = std::clamp(2 * loop.backoff, kFirstBackoff, kLongestBackoff);
  const auto time = static_cast<std::uint64_t>(now.time_since_epoch().count());
  const Duration delay = with_jitter(loop.backoff, time + place);
  set_timer(place, loop, now + delay);
  return delay;
}

void CrashLoops::attempting(Place place) {
  if (const auto loop = loops_.find(place); loop != loops_.end()) {
    loop->second.runs = false;
    set_timer(place, loop->second, std::nullopt);
  }
}

void CrashLoops::started(Place place, Instant now) {
  constexpr std::int64_t kYear = std::int64_t{365} * 24 * 3600;
  const auto loop = loops_.find(place);
  if (loop == loops_.end()) return;
  loop->second.runs = true;
  loop->second.failed_starts = 0;
  // RestartIntensity counts in whole seconds.
  set_timer(place, loop->second, now + std::chrono::seconds(std::min(period_s_, kYear) + 1));
}

void CrashLoops::forget(Place place) {
  const auto loop = loops_.find(place);
  if (loop == loops_.end()) return;
  set_timer(place, loop->second, std::nullopt);
  loops_.erase(loop);
}

void CrashLoops::set_timer(Place place, Loop& loop, std::optional<Instant> at) {
  if (loop.timer) timers_.erase({*loop.timer, place});
  if ((loop.timer = at)) timers_.emplace(*at, place);
}

std::optional<CrashLoops::Place> CrashLoops::take_due(Instant now) {
  while (!timers_.empty() && timers_.begin()->first <= now) {
    const Place place = timers_.begin()->second;
    if (!loops_.at(place).runs) {
      attempting(place);
      return place;
    }
    forget(place);
  }
  return std::nullopt;
}

std::optional<Instant> CrashLoops::next_timeout() const {
  return timers_.empty() ? std::nullopt : std::optional(timers_.begin()->first);
}

bool CrashLoops::is_in_backoff(Place place) const {
  const auto loop = loops_.find(place);
  return loop != loops_.end() && loop->second.backoff > Duration::zero();
}

std::optional<FailingChild> CrashLoops::find(Place place) const {
  if (!is_in_backoff(place)) return std::nullopt;
  const Loop& loop = loops_.at(place);
  return loop.runs ? std::nullopt : std::optional(FailingChild{loop.id, loop.reason, loop.timer});
}

std::vector<FailingChild> CrashLoops::all() const {
  std::vector<FailingChild> failing;
  for (const auto& [place, loop] : loops_)
    if (auto child = find(place)) failing.push_back(*std::move(child));
  return failing;
}

void CrashLoops::set_intensity(std::int64_t intensity, std::int64_t period_s) {
  intensity_ = intensity;
  period_s_ = period_s;
  for (auto& [place, loop] : loops_) loop.intensity = RestartIntensity(intensity, period_s);
}

}  // namespace supervisorring
