// How members of 38723a3 and 6ea0628 fetch from this one: recent changes, or else the whole map.
#include "compat/map_protocol.h"
#include "member/keys.h"
#include "replica/limits.h"

namespace supervisorring::compat {

namespace {

constexpr replica::Limits kTheirLimits;

}  // namespace

void MapProtocol::remember(store::Change change) {
  if (change.keeps_value && change.version && !change.version->value) {
    const store::Record record = replica_.load(*replica_.find(change.key));
    const store::Version* const stored = record.find(change.dot);
    if (!stored || stored->damaged) return;
    change.version = *stored;
  }
  recent_bytes_ += change.size();
  recent_.push_back(std::move(change));
  for (; recent_bytes_ > kTheirLimits.recent_bytes; recent_.pop_front())
    recent_bytes_ -= recent_.front().size();
}

// Returns the oldest changes that they lack, or nullopt unless all of them are at hand.
std::optional<std::vector<replica::Change>> MapProtocol::missed_by(
    const store::Clock& known) const {
  store::Clock reached = known;
  std::vector<replica::Change> changes;
  std::size_t bytes = 0;
  for (const store::Change& change : recent_) {
    if (reached.of(change.dot.writer) != change.dot.sequence - 1) continue;
    reached.raise(change.dot);
    if (bytes < kTheirLimits.part_bytes) changes.push_back(to_map(change));
    bytes += change.size();
  }
  return reached.covers(replica_.clock()) ? std::optional(std::move(changes)) : std::nullopt;
}

// What they lack is often on its way from its writer. The whole map is costly for them, so they get
// it only if they ask again and still lack the same.
void MapProtocol::handle(Peer& peer, const replica::Want& want, Instant now) {
  hear(peer, want.standing, now);
  peer.outgoing.reset();
  store::Clock known;
  for (const auto& [life, each] : want.standing.clock)
    known.raise(from_map(replica::Dot{life, each.number}));
  if (auto changes = missed_by(known))
    return tell(peer, replica::Missed{want.fill, *std::move(changes)});
  if (!known.empty() && (!peer.put_off_at || known.covers(*peer.put_off_at))) {
    peer.put_off_at = replica_.clock();
    tell(peer, replica::Missed{want.fill, {}});
    return tell(peer, replica::SayClock{standing_for(peer)});
  }
  peer.outgoing = Outgoing{want.fill, known, replica_.clock(), {.needs_snapshot = true}};
  send_part(peer, now);
}

void MapProtocol::handle(Peer& peer, const replica::More& more, Instant now) {
  if (!peer.outgoing || peer.outgoing->number != more.fill) return;
  peer.outgoing->is_due = true;
  send_part(peer, now);
}

// Returns nullopt if the record cannot be given yet. They accept no version that the clock does not
// cover, so one that an interrupted transfer has left behind is written again.
std::optional<replica::Entry> MapProtocol::entry_of(const store::Record& paged,
                                                    const store::Clock& known, Instant now) {
  const bool is_loaded = std::ranges::all_of(paged.versions, &store::Version::is_loaded);
  const store::Record record = is_loaded ? paged : replica_.load(*replica_.find(paged.key));
  if (record.lost) return std::nullopt;
  replica::Entry entry{key_term(record.key), {}};
  for (store::Version version : record.versions) {
    if (version.damaged && !known.covers(version.dot)) return std::nullopt;
    if (!replica_.clock().covers(version.dot)) {
      const store::Write again{record.key,
                               {{version.epoch, version.number, version.value}},
                               std::vector{std::exchange(version.dot, replica_.next_dot())}};
      if (version.damaged || replica_.catch_up().is_fetching() || !replica_.write(again, now))
        return std::nullopt;
    }
    entry.second.push_back(to_map(version));
  }
  std::ranges::sort(entry.second, {}, &replica::Version::dot);
  return entry;
}

// A snapshot is followed by a delta, so that the last part has the current clock.
void MapProtocol::send_part(Peer& peer, Instant now) {
  Outgoing& outgoing = *peer.outgoing;
  replica::Part part{outgoing.number, {}, std::nullopt};
  while (part.entries.empty() && !part.standing) {
    const auto page = replica_.page_for(outgoing.next);
    if (!page) return;
    for (const store::Record& record : page->records) {
      auto entry = entry_of(record, outgoing.known, now);
      if (!entry) return;
      part.entries.push_back(*std::move(entry));
    }
    if (page->is_snapshot && page->from == store::Key{}) outgoing.base = page->clock;
    if (page->is_last && (!page->is_snapshot || outgoing.base == page->clock))
      part.standing = standing_for(peer);
    else if (page->is_last) outgoing.next = {.clock = outgoing.base};
    else if (page->is_snapshot)
      outgoing.next = {.snapshot_from = page->next, .needs_snapshot = true};
    else outgoing.next.delta = page->delta, ++outgoing.next.growth;
  }
  outgoing.is_due = false;
  if (part.standing) peer.outgoing.reset();
  tell(peer, std::move(part));
}

}  // namespace supervisorring::compat
