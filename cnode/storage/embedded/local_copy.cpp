#include "storage/embedded/local_copy.h"

namespace supervisorring::store {

namespace {

// A smaller value is sent again, so that the receiver does not depend on its own copy.
constexpr std::size_t kLeastKeptValue = 256;

SideRows after_edits(Table& table, const Key& key, SideRows rows, const SideRowEdits& edits) {
  std::map<std::string_view, const SideRow*> edited;
  for (const std::string& name : edits.erase) edited[name] = nullptr;
  for (const SideRow& row : edits.put) edited[row.name] = &row;
  const bool had_rows = rows.exist();
  for (const auto& [name, row] : edited) {
    if (had_rows)
      if (const auto old = table.side_row(key, rows.branch, std::string(name))) rows.remove(*old);
    if (row) rows.add(*row);
  }
  return rows;
}

bool side_rows_fit(Table& table, const Change& change) {
  const SideRows& rows = change.version->side_rows;
  if (rows.bytes <= kMaxSideRowBytes) return true;
  if (rows.bytes > kMaxSideRowBytes + kMaxLazyRowBytes) return false;

  const RowRange first_lazy{kLazyRows, kLazyRowsEnd, RowRange::Side::first, 1};
  return std::ranges::any_of(change.edits.put, is_lazy_row, &SideRow::name) ||
         (change.base && !table.side_rows(change.key, rows.branch, first_lazy).empty());
}

}  // namespace

bool LocalCopy::has_seen(const Key& key, const Dot& dot) const {
  const auto& snapshot = header().snapshot;
  return clock().covers(dot) || (snapshot && key < snapshot->next && snapshot->base.covers(dot));
}

bool LocalCopy::is_forgettable(const Dot& dot) const {
  return header().history.horizon.covers(dot) && clock().covers(dot);
}

// A copy replaces a lost record only if it has all changes that this one may have had.
Clock LocalCopy::needed_by(const Record& lost) const {
  return lost.seen.empty() ? header().history.up_to(lost.position).meet(clock()) : lost.seen;
}

void LocalCopy::put(const Record& old, Record record) {
  if (!record.lost) record.seen.erase_if([this](const Dot& dot) { return is_forgettable(dot); });
  for (const Version& version : record.versions) record.seen.raise(version.dot);
  if (record.is_damaged()) suspects_.push_back(record.key);
  if (record.versions.empty() && !record.is_absent()) ++new_tombstones_;
  if (before_change_) before_change_(old);
  table_.put(old, std::move(record));
  if (header().copy_state != CopyState::partial) changed_.push_back(old.key);
}

Record LocalCopy::inspect(const Record& stored, const Clock& known, WithLazyRows with_lazy) {
  Record record = stored;
  if (record.lost) record.seen = needed_by(record);
  const auto is_known = [&](const Version& version) { return known.covers(version.dot); };
  if (!std::ranges::all_of(record.versions, is_known)) table_.load_values(record);
  for (Version& version : record.versions) {
    if (!is_known(version)) table_.load_side_rows(record.key, version, with_lazy);
    else if (version.value) version.value->bytes = nullptr;
  }
  return record;
}

Record LocalCopy::load(const Record& stored, const Clock& known, WithLazyRows with_lazy) {
  Record record = inspect(stored, known, with_lazy);
  if (record.is_damaged()) suspects_.push_back(record.key);
  return record;
}

// ---- changes ---------------------------------------------------------------------------------

Result<Change> LocalCopy::write(const Dot& dot, Write write) {
  const RecordPtr old = table_.find(write.key);
  Change change{dot, std::move(write.key), {}, write.floor};
  for (const Version& version : old->versions)
    if (!write.replaces || std::ranges::count(*write.replaces, version.dot) > 0)
      change.replaces.push_back(version.dot);
  if (write.state) {
    const auto& [epoch, number, value] = *write.state;
    if (auto error = value ? check_size(*value) : std::nullopt) return Error{*std::move(error)};
    if (epoch < std::max(old->floor, write.floor)) return Error{"the epoch is void"};
    if (write.base && std::ranges::count(change.replaces, *write.base) == 0)
      return Error{"the write does not replace the version on which it is based"};
    const Version* const base = write.base ? old->find(*write.base) : nullptr;
    change.keeps_value = base && value && value->size >= kLeastKeptValue && value == base->value;
    if (change.keeps_value || (base && base->side_rows.exist())) change.base = write.base;
    change.edits = std::move(write.edits);
    change.version =
        Version{dot, epoch, number, value,
                after_edits(table_, change.key, base ? base->side_rows : SideRows{}, change.edits)};
    if (!side_rows_fit(table_, change))
      return Error{"the side rows of the state exceed the limit of 64 MiB"};
  }
  if (!apply_to(*old, change)) return Error{"the side rows of the state are damaged"};
  changed_.pop_back();
  return change;
}

bool LocalCopy::is_ready(const Change& change) const {
  return clock().of(change.dot.writer) == change.dot.sequence - 1 &&
         std::ranges::all_of(change.replaces, [&](const Dot& dot) { return clock().covers(dot); });
}

bool LocalCopy::apply(const Change& change) {
  const RecordPtr old = table_.find(change.key);
  if (old->lost) suspects_.push_back(change.key);
  return !old->lost && apply_to(*old, change);
}

bool LocalCopy::apply_to(const Record& old, const Change& change) {
  if (!change_record(old, change)) return false;
  Header& header = table_.change_header();
  header.clock.raise(change.dot);
  if (header.copy_state == CopyState::empty) header.copy_state = CopyState::whole;
  return true;
}

bool LocalCopy::change_record(const Record& old, const Change& change) {
  Record record{change.key, {}, old.seen, std::max(old.floor, change.floor)};
  for (const Version& version : old.versions)
    if (std::ranges::count(change.replaces, version.dot) == 0) record.versions.push_back(version);
  const bool adds = change.version && change.version->epoch >= record.floor &&
                    !old.seen.covers(change.dot) && !has_seen(change.key, change.dot);
  Dot branch = change.dot;
  if (adds) {
    Version& version = record.versions.emplace_back(*change.version);
    if (change.base) {
      const bool needs_value = change.keeps_value && !version.value;
      Record loaded = old;
      if (needs_value) table_.load_values(loaded);
      const Version* const base = loaded.find(*change.base);
      if (!base || (base->damaged && (needs_value || base->side_rows.exist()))) return false;
      if (needs_value) version.value = base->value;
      if (base->side_rows.exist()) branch = base->side_rows.branch;
    }
    version.side_rows.branch = branch;
  }
  record.seen.raise(change.dot);
  normalize(record);
  put(old, std::move(record));
  if (adds) table_.edit_side_rows(change.key, branch, change.edits);
  return true;
}

// ---- housekeeping ----------------------------------------------------------------------------

void LocalCopy::age() {
  Header& header = table_.change_header();
  header.ticks_since_aging = 0;
  header.history.age(header.clock);
  if (!scrub_from_) scrub_from_ = Key{};
}

// Positions and epochs keep growing.
void LocalCopy::erase_page() {
  const Records records = table_.from(Key{}, limits_.page_records);
  Header& header = table_.change_header();
  header = {.copy_state = records.empty() ? CopyState::empty : CopyState::partial,
            .history = {.open = {header.history.last()}},
            .highest_epoch = header.highest_epoch,
            .records = records.empty() ? 0 : header.records};
  for (const RecordPtr& record : records) table_.put(*record, Record{record->key});
}

// It reads more while much is deleted, so that tombstones cannot pile up.
void LocalCopy::scrub() {
  const std::size_t deleted = std::min(std::exchange(new_tombstones_, 0), 8 * limits_.page_records);
  if (!scrub_from_) return;
  const std::size_t count = limits_.page_records / 4 + 2 * deleted + 2;
  const Records records = table_.from(*std::exchange(scrub_from_, std::nullopt), count);
  const auto forgettable = [this](const Dot& dot) { return is_forgettable(dot); };
  std::size_t bytes = 0, looked = 0;
  for (const RecordPtr& record : records) {
    if (++looked == count || bytes >= limits_.page_bytes + deleted * kSmallBody)
      return void(scrub_from_ = record->key);
    if (record->lost || !record->versions.empty()) bytes += load(*record).loaded_bytes();
    else if (std::ranges::all_of(record->seen.dots(), forgettable))
      table_.put(*record, Record{record->key});
  }
}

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
  const std::size_t growth = std::clamp<std::size_t>(fetch.growth, 1, limits_.max_snapshot_growth);
  const std::size_t count = growth * limits_.page_records;
  std::size_t bytes = 0;
  for (const RecordPtr& record : table_.from(page.from, count + 1)) {
    if (bytes >= growth * limits_.page_bytes || page.records.size() == count)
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

bool LocalCopy::has_reached(const Dot& dot) const {
  const auto& snapshot = header().snapshot;
  return clock().covers(dot) || (snapshot && snapshot->base.covers(dot));
}

bool LocalCopy::replay(const Change& change) {
  const auto is_here = [this](const Dot& dot) { return has_reached(dot); };
  if (is_here(change.dot)) return true;
  if (!header().snapshot || !is_here({change.dot.writer, change.dot.sequence - 1}) ||
      !std::ranges::all_of(change.replaces, is_here))
    return false;
  // The pages bring the other keys.
  if (change.key < header().snapshot->next) {
    const RecordPtr old = table_.find(change.key);
    // Behind the horizon, a record no longer shows whether its page has brought the change.
    if (old->lost || header().history.horizon.covers(change.dot)) return false;
    const bool is_reflected =
        old->seen.covers(change.dot) &&
        std::ranges::none_of(change.replaces, [&](const Dot& dot) { return old->find(dot); });
    if (!is_reflected && !change_record(*old, change)) return false;
  }
  table_.change_header().snapshot->base.raise(change.dot);
  return true;
}

bool LocalCopy::continues_snapshot(const Page& page) const {
  const auto& snapshot = header().snapshot;
  return page.is_snapshot && page.from == (snapshot ? snapshot->next : Key{});
}

bool LocalCopy::take(const Page& page, const Fence& of_source) {
  if (page.is_snapshot && !continues_snapshot(page)) return false;
  const AbsentFloors floors = absent_floors(page, of_source);
  table_.change_header().history.raise_horizon(page.horizon);
  if (!page.is_last && clock().empty()) table_.change_header().copy_state = CopyState::partial;
  if (page.is_snapshot) {
    take_snapshot(page, floors);
    return true;
  }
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
  header.copy_state = CopyState::whole;
  if (header.snapshot && header.clock.covers(header.snapshot->base)) header.snapshot.reset();
}

bool LocalCopy::take(const Copy& copy) {
  const RecordPtr old = table_.find(copy.record.key);
  if (copy.record.lost) return true;
  if (old->lost && !copy.clock.covers(needed_by(*old))) return false;
  if (old->lost) {
    merge_into(*old, copy.record, copy.clock);
    return true;
  }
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
