// How LocalCopy gives and takes what a replica lacks.
#include "storage/embedded/local_copy.h"

namespace supervisorring::store {

// ---- giving ----------------------------------------------------------------------------------

Page LocalCopy::page_for(const Fetch& fetch) {
  const History& history = header().history;
  Page page{.id = fetch.id, .clock = clock(), .horizon = history.horizon};
  const auto known = history.known_to(fetch.clock, clock());
  if (fetch.needs_snapshot || !known || fetch.clock.meet(clock()).empty())
    fill_snapshot(page, fetch);
  else fill_delta(page, fetch, *known);
  return page;
}

void LocalCopy::fill_snapshot(Page& page, const Fetch& fetch) {
  page.is_snapshot = true;
  page.from = fetch.snapshot_from;
  page.total = header().records;
  std::size_t bytes = 0;
  for (const RecordPtr& record : table_.from(page.from, limits_.page_records + 1)) {
    if (bytes >= limits_.page_bytes || page.records.size() == limits_.page_records)
      return void(page.next = record->key);
    bytes += page.records.emplace_back(load(*record, fetch.clock)).loaded_bytes();
  }
  page.is_last = true;
}

// A record that changes meanwhile moves to the end, so the last page makes the delta complete.
void LocalCopy::fill_delta(Page& page, const Fetch& fetch, Position start) {
  const std::size_t growth = std::clamp<std::size_t>(fetch.growth, 1, limits_.max_page_growth);
  const std::size_t count = growth * limits_.page_records;
  page.delta = {start, start < fetch.delta.start ? start : std::max(start, fetch.delta.position)};
  const Records records = table_.after(page.delta.position, count);
  page.is_last = records.size() < count;
  std::size_t bytes = 0;
  for (const RecordPtr& record : records) {
    if (record->lost || !fetch.clock.covers(record->seen)) {
      if (bytes >= growth * limits_.page_bytes) {
        page.is_last = false;
        break;
      }
      bytes += page.records.emplace_back(load(*record, fetch.clock)).loaded_bytes();
    }
    page.delta.position = record->position;
  }
  page.total = static_cast<std::size_t>(header().history.last() - page.delta.position);
}

// ---- taking ----------------------------------------------------------------------------------

bool LocalCopy::has_left_behind(const Fence& fence, const Clock& theirs) const {
  return fence.ring == header().fence.ring &&
         !theirs.covers(header().history.horizon.meet(clock()));
}

// If each is behind the other's horizon, then both have served, and neither voids anything.
LocalCopy::AbsentFloors LocalCopy::absent_floors(const Page& page, const Fence& of_source) const {
  if (of_source.ring != header().fence.ring) return {};
  const bool is_ahead = has_left_behind(of_source, page.clock);
  const bool is_behind = !clock().covers(page.horizon.meet(page.clock));
  if (is_ahead == is_behind) return {};
  return {is_ahead ? header().fence.epoch : Epoch::none, is_behind ? of_source.epoch : Epoch::none};
}

bool LocalCopy::take(const Page& page, const Fence& of_source) {
  const auto& snapshot = header().snapshot;
  if (page.is_snapshot && page.from != (snapshot ? snapshot->next : Key{})) return false;
  const AbsentFloors floors = absent_floors(page, of_source);
  table_.change_header().history.raise_horizon(page.horizon);
  if (!page.is_last && clock().empty()) table_.change_header().fill = Fill::partial;
  if (page.is_snapshot) return take_snapshot(page, floors), true;
  for (const Record& record : page.records)
    merge_into(*table_.find(record.key), record, page.clock, floors);
  if (page.is_last) adopt(page.clock);
  return true;
}

// A record here that the page lacks is merged with an absent one. If there are too many of them,
// only the first part of the page is taken.
void LocalCopy::take_snapshot(const Page& page, AbsentFloors floors) {
  std::optional<Key> end = page.is_last ? std::nullopt : std::optional(page.next);
  const std::size_t most = 2 * limits_.page_records + 2;
  const Records own = table_.from(page.from, most);
  if (own.size() == most && (!end || own.back()->key < *end)) end = own.back()->key;

  auto mine = own.begin();
  const auto merge_own_before = [&](const Key* key) {
    for (; mine != own.end() && (!key || (*mine)->key < *key); ++mine)
      merge_into(**mine, Record{(*mine)->key}, page.clock, floors);
  };
  Snapshot next = header().snapshot.value_or(Snapshot{{}, page.clock});
  for (const Record& record : page.records) {
    if (end && record.key >= *end) break;
    merge_own_before(&record.key);
    if (mine != own.end() && (*mine)->key == record.key)
      merge_into(**mine++, record, page.clock, floors);
    else merge_into(Record{record.key}, record, page.clock, floors);
    ++next.records;
  }
  merge_own_before(end ? &*end : nullptr);
  next.base = next.base.meet(page.clock);
  next.next = end.value_or(Key{});
  table_.change_header().snapshot = next;
  if (!end) adopt(next.base);
}

void LocalCopy::adopt(const Clock& clock) {
  Header& header = table_.change_header();
  header.clock.raise(clock);
  header.fill = Fill::whole;
  if (header.snapshot && header.clock.covers(header.snapshot->base)) header.snapshot.reset();
}

bool LocalCopy::take(const Copy& copy) {
  const RecordPtr old = table_.find(copy.record.key);
  if (copy.record.lost) return true;
  if (old->lost && !copy.clock.covers(needed_by(*old))) return false;
  if (old->lost) return merge_into(*old, copy.record, copy.clock), true;
  Record record = inspect(*old);
  const auto by_me = [&](const Dot& dot) { return has_seen(record.key, dot); };
  const auto is_ahead = [&](const Version& own) {
    return own.damaged && !copy.clock.covers(own.dot);
  };
  const bool changed = merge(record, by_me, copy.record, copy.clock);
  const bool is_final = std::ranges::none_of(record.versions, is_ahead);
  if (changed) put(*old, std::move(record));
  return is_final;
}

// A copy that may be older than a lost one must not take its place, so it is lost too.
void LocalCopy::merge_into(const Record& old, const Record& theirs, const Clock& their_clock,
                           AbsentFloors floors) {
  const HasSeen by_me = [&](const Dot& dot) { return !old.lost && has_seen(old.key, dot); };
  if (theirs.lost && !old.lost && std::ranges::all_of(theirs.seen.dots(), by_me)) return;
  if (theirs.lost || (old.lost && !their_clock.covers(needed_by(old)))) {
    Record lost{.key = old.key, .seen = old.lost ? needed_by(old) : old.seen, .lost = true};
    lost.seen.raise(theirs.seen);
    for (const Clock* const each : {&clock(), &their_clock})
      lost.seen.raise(header().history.horizon.meet(*each));
    if (!old.lost || lost.seen != old.seen) put(old, std::move(lost));
    return;
  }
  Record record = old.lost ? Record{old.key} : old;
  const bool changed = merge(record, by_me, theirs, their_clock);
  const Epoch floor = old.is_absent()      ? floors.here
                      : theirs.is_absent() ? floors.there
                                           : Epoch::none;
  std::vector<Dot> late;
  for (const Version& version : record.versions)
    if (version.epoch < floor) late.push_back(version.dot);
  if (!late.empty()) late_writes_.push_back({.key = old.key, .replaces = late, .floor = floor});
  if (changed || old.lost) put(old, std::move(record));
}

}  // namespace supervisorring::store
