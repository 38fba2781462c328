#include "supervision/timers/due_census.h"

#include "supervision/timers/peer_note.h"

namespace supervisorring {
namespace {

constexpr const char* kCensusTopic = "census";
constexpr std::array kBacklogFigures{"pending_messages", "overdue_messages", "dead_letters",
                                     "stalled_messages"};
// A page holds up the node's thread, or the session in PostgreSQL, for some milliseconds.
constexpr std::size_t kCountedPage = 2'000;
// Where a page is slow, as during a long snapshot in PostgreSQL, counting must leave time to wake.
constexpr int kCountPauseFactor = 20;
// Unchanged counts are repeated, and the others go on counting when they have missed two of these.
constexpr Duration kCensusRepeats = std::chrono::seconds(2), kCensusLasts = std::chrono::seconds(6);

}  // namespace

void DueCensus::count(ProcessContext& context) {
  const Instant began = context.time().now;
  turn_ = (turn_ + 1) % tallies_.size();
  const auto backlog = static_cast<Backlog>(turn_);
  Tally& tally = tallies_.at(turn_);
  if (tally.is_reading || began < tally.next_at || began < rests_until_) return;
  tally.is_reading = true;
  store_.due(context, due_time(last_of(backlog, wall_ms(context))),
             tally.after.value_or(first_of(backlog)), kCountedPage,
             [this, &tally, backlog, began](ProcessContext& in, const auto& page) {
               tally.is_reading = false;
               // Another member's counts may have ended this pass.
               if (!page || began < rests_until_) return;
               tally.next_at = in.time().now + kCountPauseFactor * (in.time().now - began);
               take_page(in, backlog, *page);
               publish(in);
             });
}

void DueCensus::take_page(ProcessContext& context, Backlog backlog,
                          const std::vector<Store::Due>& page) {
  Tally& tally = tallies_.at(static_cast<std::size_t>(backlog));
  for (const auto& [row, child] : page) {
    const auto kind = kind_of_row(row.name);
    if (kind && is_in(backlog, *kind, wall_ms(row.due), wall_ms(context)))
      ++tally.partial[child.supervisor];
  }
  if (page.size() == kCountedPage) {
    tally.after = page.back().row;
  } else {
    tally.after.reset();
    tally.complete = std::exchange(tally.partial, {});
  }
}

std::vector<Term::Pair> DueCensus::figures(const Term& supervisor) const {
  std::vector<Term::Pair> figures;
  for (std::size_t i = 0; i < tallies_.size(); ++i) {
    const Tally& tally = tallies_.at(i);
    const auto found = tally.complete.find(supervisor);
    if (found != tally.complete.end())
      figures.emplace_back(atom(kBacklogFigures.at(i)), Term::unsigned_integer(found->second));
    else if (!tally.partial.contains(supervisor))
      figures.emplace_back(atom(kBacklogFigures.at(i)), integer(0));
  }
  return figures;
}

void DueCensus::publish(ProcessContext& context) {
  // A new member would report 0 of what it has not looked at yet.
  if (std::ranges::count(tallies_, Instant{}, &Tally::next_at) > 0) return;
  std::map<Term, Term, Precedes> all;
  for (const Tally& tally : tallies_)
    for (const Counts* counts : {&tally.partial, &tally.complete})
      for (const auto& [supervisor, count] : *counts)
        all.emplace(supervisor, Term::map(figures(supervisor)));
  const Term body =
      tuple(atom(kCensusTopic), Term::map(std::vector<Term::Pair>(all.begin(), all.end())));
  if (std::exchange(published_, body) == body && context.time().now < repeats_at_) return;
  repeats_at_ = context.time().now + kCensusRepeats;
  for (const Term& node : listeners_) send_peer_note(context, node, body);
}

void DueCensus::adopt(const Term& by_supervisor) {
  for (std::size_t i = 0; i < tallies_.size(); ++i) {
    Tally& tally = tallies_.at(i);
    tally.after.reset();
    tally.partial.clear();
    const Counts before = std::exchange(tally.complete, {});
    for (const auto& [supervisor, told] : by_supervisor.pairs()) {
      if (const Term* const count = told.is_map() ? told.find(kBacklogFigures.at(i)) : nullptr)
        tally.complete[supervisor] = static_cast<std::uint64_t>(count->as_int64().value_or(0));
      // The sender is in its first pass.
      else if (before.contains(supervisor)) tally.complete[supervisor] = before.at(supervisor);
      else tally.partial[supervisor] = 0;
    }
    std::erase_if(tally.complete, [](const auto& each) { return each.second == 0; });
  }
}

Result<bool> DueCensus::on_hello(ProcessContext& context, const Term& node,
                                 const Term& /*entries*/) {
  if (precedes(context.node_name(), node)) listeners_.insert(node);
  return true;
}

std::optional<Result<bool>> DueCensus::handle(ProcessContext& context, const Term& node,
                                              const Term& body) {
  if (!body.is_tagged(kCensusTopic, 2) || !body[1].is_map()) return std::nullopt;
  // A node outside the view may have another store, or an old copy of this one.
  if (views_.view() == nullptr || views_.view()->find(node) == nullptr) return Result<bool>(true);
  counter_ = node;
  rests_until_ = context.time().now + kCensusLasts;
  adopt(body[1]);
  return Result<bool>(true);
}

void DueCensus::gone(ProcessContext& context, const Term& node) {
  listeners_.erase(node);
  if (node == counter_) rests_until_ = std::min(rests_until_, context.time().now);
}

}  // namespace supervisorring
