// A member that starts learns the earlier steps of the ring's time from the others' readings.
#include "supervision/timers/member_clocks.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>
#include <vector>

#include "cluster/crdt/mutation.h"
#include "supervision/timers/peer_note.h"
#include "worker/server/wall_time.h"

namespace supervisorring {
namespace {

constexpr const char* kClockEntry = "wall_clock";
// A reading is wrong by up to half of its round trip.
constexpr Duration kLongestClockReading = std::chrono::seconds(1);
// Steps are announced, so this only has to find drift. One member is asked at a time.
constexpr Duration kClockReadingPause = std::chrono::seconds(5);
// A member that is cut off knows by then that it is in a minority.
constexpr Duration kGoneClockCounts = std::chrono::seconds(20);
// Clocks that step together are not heard of together.
constexpr Duration kClockNewsSpread = std::chrono::seconds(2);
constexpr Duration kClockIsFar = std::chrono::seconds(10);
// A BEAM's monotonic time can run 1% fast or slow.
constexpr Duration kHostTimeIsRepeated = std::chrono::seconds(30);

bool clocks_agree(RingTime::Micros one, RingTime::Micros other) {
  return std::chrono::abs(one - other) <= RingTime::kTolerance;
}

std::string offset_text(RingTime::Micros offset) {
  const auto size = std::chrono::round<std::chrono::seconds>(std::chrono::abs(offset));
  return std::to_string(size.count()) + (offset.count() > 0 ? " s ahead of" : " s behind");
}

void read_clock_of(ProcessContext& context, const Term& node) {
  send_peer_note(context, node,
                 tuple(atom("read_clock"), integer(context.time().now.time_since_epoch().count())));
}

}  // namespace

std::string MemberClocks::why_not_ready() const {
  if (!is_logged_ || !has_majority_ || std::chrono::abs(correction_) <= kClockIsFar) return {};
  return "the node's clock is " + offset_text(offset()) + " that of most members; correct it";
}

bool MemberClocks::compares_with(const Term& node) const {
  const auto found = others_.find(node);
  return found != others_.end() && !found->second.gone_at;
}

// ---- readings --------------------------------------------------------------------------------

std::optional<Term::Pair> MemberClocks::entry() const {
  return Term::Pair(atom(kClockEntry), integer(1));
}

Result<bool> MemberClocks::on_hello(ProcessContext& context, const Term& node,
                                    const Term& entries) {
  if (!entries.is_map() || entries.find(kClockEntry) == nullptr || compares_with(node)) return true;
  others_[node].gone_at.reset();
  read_clock_of(context, node);
  return true;
}

void MemberClocks::gone(ProcessContext& context, const Term& node) {
  if (compares_with(node)) others_.at(node).gone_at = context.time().now;
}

std::optional<Result<bool>> MemberClocks::handle(ProcessContext& context, const Term& node,
                                                 const Term& body) {
  if (body.is_tagged("clock_reading", 5)) return take_reading(context, node, body);
  if (body.is_tagged("read_clock", 2)) {
    const bool has_counted =
        own_ && own_->has_counted && clocks_agree(own_->base, RingTime::base_of(context.time()));
    send_peer_note(context, node,
                   tuple(atom("clock_reading"), body[1], integer(context.time().wall.count()),
                         Term::boolean(has_counted), history_.to_term(context.time().now)));
  } else if (body.is_tagged("clock_changed", 1)) {
    read_clock_of(context, node);
  } else {
    return std::nullopt;
  }
  return Result<bool>(true);
}

Result<bool> MemberClocks::take_reading(ProcessContext& context, const Term& node,
                                        const Term& body) {
  const Instant now = context.time().now, asked{Duration(body[1].as_int64().value_or(-1))};
  const RingTime::Micros wall(body[2].as_int64().value_or(-1));
  if (asked < Instant{} || asked > now || wall.count() < 0 ||
      wall > std::chrono::floor<RingTime::Micros>(Duration::max() / 2))
    return Error{"expected the reading of a clock, got " + to_text(body, 100)};
  if (!compares_with(node)) return true;
  if (now - asked > kLongestClockReading) {
    read_clock_of(context, node);
    return true;
  }
  const Reading reading{RingTime::base_of({asked + (now - asked) / 2, wall}),
                        body[3].is_atom("true")};
  const auto earlier = std::exchange(others_.at(node).reading, reading);
  if (earlier && !clocks_agree(earlier->base, reading.base)) changed_at_ = now;
  try {
    if (history_.inherit(body[4], now)) {
      settle(context);
      tell_host(context, true);
    }
  } catch (const BadTerm& error) {
    return Error{std::string("the history of a clock: ") + error.what()};
  }
  // A member that starts with a wrong clock has to know that before it serves.
  if (!own_ || !clocks_agree(reading.base, own_->base + correction_)) settle(context);
  return true;
}

void MemberClocks::tick(ProcessContext& context) {
  const Instant now = context.time().now;
  std::vector<Term> forgotten;
  for (const auto& [node, other] : others_)
    if (other.gone_at && now - *other.gone_at > kGoneClockCounts && !peers_.ring.minority())
      forgotten.push_back(node);
  for (const Term& node : forgotten) others_.erase(node);
  settle(context);
  if (now - changed_at_ >= kClockNewsSpread) log_differences(context);
  if (others_.empty() || now < read_again_at_) return;
  read_again_at_ = now + kClockReadingPause;
  turn_ = (turn_ + 1) % others_.size();
  const auto& [node, other] = *std::next(others_.begin(), static_cast<std::ptrdiff_t>(turn_));
  if (!other.gone_at) read_clock_of(context, node);
}

// ---- the ring's time -------------------------------------------------------------------------

// Returns the base of the clock that counts.
RingTime::Micros MemberClocks::elect() {
  std::vector<Reading> all{*own_};
  for (const auto& [node, other] : others_)
    if (other.reading) all.push_back(*other.reading);
  std::ranges::sort(all, {}, &Reading::base);
  const auto rank = [&all](const Reading& each) {
    const auto from =
        std::ranges::lower_bound(all, each.base - RingTime::kTolerance, {}, &Reading::base);
    const auto to =
        std::ranges::upper_bound(all, each.base + RingTime::kTolerance, {}, &Reading::base);
    return std::pair(to - from, each.has_counted);
  };
  const Reading& best = *std::ranges::max_element(all, {}, rank);
  has_majority_ = 2 * rank(best).first > std::ssize(all);
  return mutated(Mutation::own_clock) ? own_->base : best.base;
}

void MemberClocks::settle(ProcessContext& context) {
  const Time time = context.time();
  const RingTime::Micros base = RingTime::base_of(time);
  const Reading before = own_.value_or(Reading{base});
  const bool has_stepped = !clocks_agree(before.base, base);
  own_ = Reading{base, before.has_counted && !has_stepped};
  const RingTime::Micros elected = elect();
  const bool counts = clocks_agree(elected, base);
  const RingTime::Micros earlier =
      std::exchange(correction_, counts ? RingTime::Micros{} : elected - base);
  context.ring_time()->set(time, correction_);
  is_in_use_ = is_in_use_ || views_.is_active();
  own_->has_counted = is_in_use_ && counts;
  if (is_in_use_ || !history_.empty()) history_.note(time.now, wall_ms(context));
  context.ring_time()->set_doubt(history_.doubt());
  if (has_stepped) {
    changed_at_ = time.now;
    context.log(LogLevel::warning, "this machine's clock has stepped, and is " +
                                       offset_text(base - before.base) + " where it was");
  }
  tell_host(context, has_stepped || correction_ != earlier);
  if (!has_stepped && own_->has_counted == before.has_counted) return;
  for (const auto& [node, other] : others_)
    if (!other.gone_at) send_peer_note(context, node, tuple(atom("clock_changed")));
}

void MemberClocks::tell_host(ProcessContext& context, bool has_changed) {
  const Instant now = context.time().now;
  const auto has_servers = [](const auto& each) {
    return each.second->flags.on_demand.has_value();
  };
  const bool is_due = host_told_at_ ? now - *host_told_at_ >= kHostTimeIsRepeated
                                    : is_in_use_ && std::ranges::any_of(supervisors_, has_servers);
  if (!has_changed && !is_due) return;
  host_told_at_ = now;
  settings_.host->time_is(correction_, history_.doubt());
}

void MemberClocks::log_differences(ProcessContext& context) {
  const auto compare = [&](const Term& node, RingTime::Micros base, bool& is_logged) {
    const RingTime::Micros ring = own_->base + correction_;
    const bool is_wrong = !clocks_agree(base, ring);
    if (std::exchange(is_logged, is_wrong) == is_wrong) return;
    const std::string clock = "the clock of " + to_text(node);
    if (!is_wrong) return context.log(LogLevel::notice, clock + " agrees with the ring's again");
    context.log(LogLevel::warning, clock + " is " + offset_text(base - ring) +
                                       " the ring's time; check that it is synchronized");
  };
  compare(context.node_name(), own_->base, is_logged_);
  for (auto& [node, other] : others_)
    if (other.reading && !other.gone_at) compare(node, other.reading->base, other.is_logged);
}

}  // namespace supervisorring
