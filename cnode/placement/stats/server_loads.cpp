#include "placement/stats/server_loads.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <functional>
#include <tuple>
#include <utility>

#include "otp/util/streak.h"

namespace supervisorring {
namespace {

// A busy server reports every second, unless it has ended.
constexpr Duration kLoadIsValid = std::chrono::seconds(3);
// A batch of slow messages takes longer.
constexpr Duration kLatenessIsValid = std::chrono::seconds(6);
constexpr Duration kSlowestIsKept = std::chrono::minutes(1);
// This is the default timeout of a call.
constexpr std::uint64_t kCallerPatienceMs = 5'000;
// A shorter backlog is a burst.
constexpr Duration kBacklogLasts = std::chrono::seconds(3);
constexpr std::uint64_t kNotableQueue = 10, kLongQueue = 1'000, kNotableRunMs = 500;
constexpr std::size_t kShownLoads = 10;

// Tells whether a new call would probably time out in the queue.
bool is_behind(const ServerLoads::Report& report) {
  return report.queued >= kLongQueue || (report.queued > 0 && report.refusals > 0) ||
         report.queued * std::max(report.slowest_ms, report.running_ms) >= kCallerPatienceMs;
}

}  // namespace

ServerLoads::Load ServerLoads::Load::without_expired(Instant now) const {
  Load load = *this;
  if (now - reported_at > kLoadIsValid) {
    load.report = {.slowest_ms = report.slowest_ms, .is_unawaited = true};
    load.behind_since.reset();
  }
  if (now - slowest_at > kSlowestIsKept) load.report.slowest_ms = 0;
  if (now - late.at > kLatenessIsValid) load.late = {};
  return load;
}

// A load can be two seconds old. A suspended C++ coroutine counts as a callback that still runs.
ServerLoads::State ServerLoads::Load::state() const {
  if (report.running_ms >= kCallerPatienceMs) return State::stuck;
  if (behind_since && reported_at - *behind_since >= kBacklogLasts) return State::backlog;
  if (late.behind_since && late.at - *late.behind_since >= kBacklogLasts) return State::backlog;
  const bool is_slow = report.slowest_ms > 0 || late.ms > 0 || report.running_ms >= kNotableRunMs;
  return is_slow || report.queued >= kNotableQueue ? State::slow : State::ok;
}

bool ServerLoads::Load::is_harmless() const {
  return state() >= State::backlog && report.is_unawaited && report.refusals == 0 &&
         report.queued < kLongQueue &&
         std::chrono::milliseconds(std::max(report.running_ms, late.ms)) < kStalledAfter;
}

Term ServerLoads::Load::term(const Term& id) const {
  static constexpr std::array kNames{"ok", "slow", "backlog", "stuck"};
  return Term::map({{atom("id"), binary(to_text(id, 300))},
                    {atom("state"), atom(kNames.at(static_cast<std::size_t>(state())))},
                    {atom("harmless"), Term::boolean(is_harmless())},
                    {atom("queued"), Term::unsigned_integer(report.queued)},
                    {atom("open_calls"), Term::unsigned_integer(report.open_calls)},
                    {atom("running_ms"), Term::unsigned_integer(report.running_ms)},
                    {atom("slowest_ms"), Term::unsigned_integer(report.slowest_ms)},
                    {atom("late_ms"), Term::unsigned_integer(late.ms)}});
}

void ServerLoads::reported(const Term& id, const Report& report, Instant now) {
  Load& load = loads_[id];
  const Load before = load.without_expired(now);
  load = {report, now, now, std::nullopt, before.late};
  if (is_behind(report)) load.behind_since = before.behind_since.value_or(now);
  if (before.report.slowest_ms > report.slowest_ms) {
    load.report.slowest_ms = before.report.slowest_ms;
    load.slowest_at = before.slowest_at;
  }
  sweep(now);
}

void ServerLoads::arrived_late(const Term& id, std::uint64_t late_ms, Instant now) {
  Load& load = loads_[id];
  const Lateness before = load.without_expired(now).late;
  // Several senders report side by side, and the one that has waited longest counts.
  if (late_ms < before.ms && now - before.at < kBacklogLasts) return;
  load.late = {late_ms, now, std::nullopt};
  if (late_ms >= kCallerPatienceMs) load.late.behind_since = before.behind_since.value_or(now);
  sweep(now);
}

void ServerLoads::sweep(Instant now) {
  if (now - swept_at_ < kLoadIsValid) return;
  swept_at_ = now;
  std::erase_if(loads_, [now](const auto& each) {
    return now - each.second.reported_at > kLoadIsValid &&
           each.second.without_expired(now).state() == State::ok;
  });
}

Term ServerLoads::load_of(const Term& id, Instant now) const {
  const auto found = loads_.find(id);
  return (found == loads_.end() ? Load{} : found->second.without_expired(now)).term(id);
}

std::vector<Term::Pair> ServerLoads::figures(Instant now) const {
  std::uint64_t open_calls = 0, stuck = 0, backlogged = 0;
  std::vector<std::pair<const Term*, Load>> notable;
  for (const auto& [id, reported] : loads_) {
    const Load load = reported.without_expired(now);
    open_calls += load.report.open_calls;
    if (load.state() == State::stuck && !load.is_harmless()) ++stuck;
    if (load.state() == State::backlog && !load.is_harmless()) ++backlogged;
    if (load.state() != State::ok) notable.emplace_back(&id, load);
  }
  const auto end =
      notable.begin() + static_cast<std::ptrdiff_t>(std::min(kShownLoads, notable.size()));
  std::ranges::partial_sort(notable, end, std::greater(), [](const auto& each) {
    const Report& report = each.second.report;
    const State rank = each.second.is_harmless() ? State::slow : each.second.state();
    return std::tuple(rank, std::max(report.running_ms, report.slowest_ms), report.queued);
  });
  std::vector<Term> slowest;
  for (auto each = notable.begin(); each != end; ++each)
    slowest.push_back(each->second.term(*each->first));
  return {{atom("open_calls"), Term::unsigned_integer(open_calls)},
          {atom("stuck"), Term::unsigned_integer(stuck)},
          {atom("backlogged"), Term::unsigned_integer(backlogged)},
          {atom("slowest"), Term::list(std::move(slowest))}};
}

}  // namespace supervisorring
