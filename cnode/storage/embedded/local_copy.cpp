#include "storage/embedded/local_copy.h"

namespace supervisorring::store {

namespace {

// A smaller value is sent again, so that the receiver does not depend on its own copy.
constexpr std::size_t kLeastKeptValue = 256;

bool side_rows_fit(Branches& branches, const Change& change) {
  const SideRows& rows = change.version->side_rows;
  if (rows.bytes <= kMaxSideRowBytes) return true;
  if (rows.bytes > kMaxSideRowBytes + kMaxLazyRowBytes) return false;

  const RowRange first_lazy{kLazyRows, kLazyRowsEnd, RowRange::Side::first, 1};
  return std::ranges::any_of(change.edits.put, is_lazy_row, &SideRow::name) ||
         (change.base && !branches.read(Branch::of(change.key, rows.branch), first_lazy).empty());
}

std::shared_ptr<RowsApart> in_draft(const HeldRowsPtr& draft,
                                    std::optional<SideRowEdits> patch = {}) {
  return std::make_shared<RowsApart>(RowsApart{std::move(patch), draft, draft->sum.branch});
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
  for (const Version& version : record.versions) {
    const auto& apart = version.side_rows.apart;
    for (const Version& base : old.versions)
      if (apart && apart->patch && apart->onto == base.side_rows.branch)
        edit_log_.add(base, version.dot, *apart->patch);
  }
  table_.put(old, std::move(record));
  if (header().copy_state != CopyState::partial) changed_.push_back(old.key);
}

Record LocalCopy::inspect(const Record& stored, const Clock& known, Loads loads) {
  Record record = stored;
  if (record.lost) record.seen = needed_by(record);
  const auto is_known = [&](const Version& version) { return known.covers(version.dot); };
  if (!std::ranges::all_of(record.versions, is_known)) table_.load_values(record);
  for (Version& version : record.versions) {
    SideRows& rows = version.side_rows;
    if (is_known(version)) {
      if (version.value) version.value->bytes = nullptr;
    } else if (auto patch =
                   loads == Loads::one_page ? patch_for(record.key, version, known) : std::nullopt;
               patch && !table_.branches().is_damaged(rows)) {
      rows.apart = std::make_shared<RowsApart>(
          RowsApart{std::move(patch), table_.branches().hold(record.key, rows)});
    } else {
      table_.branches().load(record.key, version, loads);
    }
  }
  return record;
}

Record LocalCopy::load(const Record& stored, const Clock& known, Loads loads) {
  Record record = inspect(stored, known, loads);
  if (record.is_damaged()) suspects_.push_back(record.key);
  return record;
}

RowsPage LocalCopy::read(HeldRows& held, const RowsWanted& wanted) {
  try {
    return table_.branches().read(held, wanted);
  } catch (const DiskError&) {
    suspects_.push_back(held.key);
    throw;
  }
}

// ---- changes ---------------------------------------------------------------------------------

Result<Change> LocalCopy::write(const Dot& dot, Write write) {
  const RecordPtr old = table_.find(write.key);
  Change change{dot, std::move(write.key), {}, write.floor};
  for (const Version& version : old->versions)
    if (!write.replaces || std::ranges::contains(*write.replaces, version.dot))
      change.replaces.push_back(version.dot);
  if (write.state) {
    const auto& [epoch, number, value] = *write.state;
    if (auto error = value ? check_size(*value) : std::nullopt) return Error{*std::move(error)};
    if (epoch < std::max(old->floor, write.floor)) return Error{"the epoch is void"};
    if (write.base && !std::ranges::contains(change.replaces, *write.base))
      return Error{"the write does not replace the version on which it is based"};
    const Version* const base = write.base ? old->find(*write.base) : nullptr;
    change.keeps_value = base && value && value->size >= kLeastKeptValue && value == base->value;
    if (change.keeps_value || (base && base->side_rows.exist())) change.base = write.base;
    change.edits = std::move(write.edits);
    Branches& branches = table_.branches();
    change.version = Version{
        dot, epoch, number, value,
        branches.after_edits(change.key, base ? base->side_rows : SideRows{}, change.edits)};
    if (write.draft && write.draft->sum.exist()) {
      branches.check_own(*write.draft);
      change.base = kOfferedDraft;
      change.version->side_rows = write.draft->sum;
      keep_offered(write.draft);
    }
    if (!side_rows_fit(branches, change))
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
    if (!std::ranges::contains(change.replaces, version.dot)) record.versions.push_back(version);
  const bool adds = change.version && change.version->epoch >= record.floor &&
                    !old.seen.covers(change.dot) && !has_seen(change.key, change.dot);
  const Version* const base = change.base ? old.find(*change.base) : nullptr;
  std::optional<Dot> edited;
  if (adds) {
    Version& version = record.versions.emplace_back(*change.version);
    SideRows& rows = version.side_rows;
    if (change.base == kOfferedDraft) {
      const HeldRowsPtr draft = take_offered(change.key, rows);
      if (!draft) return false;
      rows.apart = in_draft(draft);
    } else {
      if (change.base && !(base && inherit(old, *base, change, version))) return false;
      if (base && base->side_rows.exist()) rows.branch = base->side_rows.branch;
      else if (rows.exist()) rows.branch = table_.branches().new_branch();
      if (rows.exist()) edited = rows.branch;
    }
  }
  record.seen.raise(change.dot);
  normalize(record);
  put(old, std::move(record));

  if (!edited) return true;
  if (base) edit_log_.add(*base, change.dot, change.edits);
  if (!change.edits.empty()) table_.branches().edit(Branch::of(change.key, *edited), change.edits);
  return true;
}

// Returns false if the version needs something of its base that is damaged here.
bool LocalCopy::inherit(const Record& old, const Version& base, const Change& change,
                        Version& version) {
  if (!change.keeps_value || version.value) return !base.damaged || !base.side_rows.exist();

  Record loaded = old;
  table_.load_values(loaded);
  version.value = loaded.find(base.dot)->value;
  return !loaded.find(base.dot)->damaged;
}

void LocalCopy::keep_offered(HeldRowsPtr draft) {
  offered_.push_back({std::move(draft), kDraftIsKept / kTick});
}

HeldRowsPtr LocalCopy::take_offered(const Key& key, const SideRows& rows) {
  const auto found = std::ranges::find_if(offered_, [&](const Offered& each) {
    return each.draft->sum.equals(rows) && each.draft->key == key;
  });
  if (found == offered_.end()) return nullptr;

  HeldRowsPtr draft = found->draft;
  std::erase_if(offered_, [&](const Offered& each) { return each.draft == draft; });
  return draft;
}

// ---- housekeeping ----------------------------------------------------------------------------

void LocalCopy::age() {
  Header& header = table_.change_header();
  header.ticks_since_aging = 0;
  header.history.age(header.clock);
  if (!scrub_from_) scrub_from_ = Key{};
}

void LocalCopy::tick() {
  for (Offered& each : offered_) --each.ticks_left;
  std::erase_if(offered_, [](const Offered& each) { return each.ticks_left < 0; });
  std::erase_if(scrubbed_rows_, [](const HeldRowsPtr& held) { return held->is_deleted; });
  table_.branches().tick();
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

// Returns false if no version is being read. An error ends the reading of this one.
bool LocalCopy::scrub_rows() {
  if (scrubbed_rows_.empty()) return false;
  const HeldRowsPtr held = scrubbed_rows_.back();
  scrubbed_rows_.pop_back();
  if (read(*held, {held->next}).next) scrubbed_rows_.push_back(held);
  return true;
}

// It reads more while much is deleted, so that tombstones cannot pile up.
void LocalCopy::scrub() {
  if (scrub_rows()) return;
  const std::size_t deleted = std::min(std::exchange(new_tombstones_, 0), 8 * limits_.page_records);
  if (!scrub_from_) return;
  const std::size_t count = limits_.page_records / 4 + 2 * deleted + 2;
  const Records records = table_.from(*std::exchange(scrub_from_, std::nullopt), count);
  const auto forgettable = [this](const Dot& dot) { return is_forgettable(dot); };

  PageBudget budget(limits_, 1 + deleted * kSmallBody / limits_.page_bytes);
  std::size_t looked = 0;
  for (const RecordPtr& record : records) {
    if (++looked == count || budget.is_spent()) return void(scrub_from_ = record->key);
    if (record->lost || !record->versions.empty()) {
      const Record loaded = load(*record);
      loaded.spend(budget);
      for (const Version& version : loaded.versions)
        if (version.side_rows.apart) scrubbed_rows_.push_back(version.side_rows.apart->held);
    } else if (std::ranges::all_of(record->seen.dots(), forgettable)) {
      table_.put(*record, Record{record->key});
    }
  }
}

// ---- giving ----------------------------------------------------------------------------------

// The patch has the present values, so it also fits any later version than the one in `known`.
std::optional<SideRowEdits> LocalCopy::patch_for(const Key& key, const Version& version,
                                                 const Clock& known) {
  if (known.empty() || !version.side_rows.exist()) return std::nullopt;
  const auto names = edit_log_.changed_since(known, version.side_rows.branch);
  return names ? table_.branches().edits_to(Branch::of(key, version.side_rows.branch), *names)
               : std::nullopt;
}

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
  PageBudget budget(limits_, growth);
  for (const RecordPtr& record : table_.from(page.from, count + 1)) {
    if (budget.is_spent() || page.records.size() == count) return void(page.next = record->key);
    page.records.emplace_back(load(*record, fetch.clock, Loads::one_page)).spend(budget);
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
  PageBudget budget(limits_, growth);
  for (const RecordPtr& record : records) {
    if (record->lost || !fetch.clock.covers(record->seen)) {
      if (budget.is_spent()) {
        page.is_last = false;
        break;
      }
      page.records.emplace_back(load(*record, fetch.clock, Loads::one_page)).spend(budget);
    }
    page.delta.position = record->position;
  }
  page.total = static_cast<std::size_t>(header().history.last() - page.delta.position);
}

// ---- taking ----------------------------------------------------------------------------------

bool LocalCopy::leads_to(const Key& key, const SideRows& from, const SideRowEdits& patch,
                         const SideRows& to) {
  Branches& branches = table_.branches();
  try {
    return branches.after_edits(key, from, patch).equals(to);
  } catch (const DiskError&) {
    if (!branches.is_damaged(from)) throw;
    return false;
  }
}

std::optional<Dot> LocalCopy::any_branch_of(const Key& key) {
  const RecordPtr record = table_.find(key);
  for (const Version& version : record->versions)
    if (version.side_rows.exist()) return version.side_rows.branch;
  return std::nullopt;
}

std::optional<MissingRows> LocalCopy::place_rows(Record& theirs, const Clock& their_clock) {
  for (const Version& version : theirs.versions)
    if (version.side_rows.apart) version.side_rows.apart->onto.reset();

  // A trial shows which versions would lack their rows, and which branches would become free.
  const Key& key = theirs.key;
  const RecordPtr old = table_.find(key);
  Record merged = old->lost ? Record{key} : *old;
  const HasSeen by_me = [&](const Dot& dot) { return !old->lost && has_seen(key, dot); };
  merge(merged, by_me, theirs, their_clock);
  std::vector<SideRows> freed;
  for (const Version& own : old->versions)
    if (!merged.find(own.dot) && own.side_rows.exist() && !own.damaged &&
        !table_.branches().is_damaged(own.side_rows))
      freed.push_back(own.side_rows);

  for (Version& version : theirs.versions) {
    SideRows& rows = version.side_rows;
    const Version* const kept = merged.find(version.dot);
    if (!rows.apart || !kept || !kept->damaged) continue;
    if (const HeldRowsPtr draft = rows.apart->held ? rows.apart->held : take_offered(key, rows)) {
      rows.apart = in_draft(draft);
      continue;
    }

    if (!rows.apart->patch) rows.apart->patch.emplace();
    const auto base = std::ranges::find_if(
        freed, [&](const SideRows& own) { return leads_to(key, own, *rows.apart->patch, rows); });
    if (freed.empty()) return MissingRows{key, &rows, any_branch_of(key)};
    if (base == freed.end())
      return MissingRows{key, &rows, freed.front().branch, !rows.apart->is_compared};
    rows.apart->onto = base->branch;
    freed.erase(base);
  }
  return std::nullopt;
}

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
  const bool is_merged = merge(record, by_me, copy.record, copy.clock);
  const bool changed = mend_later_versions(record, copy) || is_merged;
  const bool is_final = std::ranges::none_of(record.versions, is_ahead);
  if (changed) put(*old, std::move(record));
  return is_final;
}

// Fetching many rows takes so long that a busy record is never as its copy has it. So the draft
// gets the rows that have changed here since.
bool LocalCopy::mend_later_versions(Record& record, const Copy& copy) {
  for (Version& own : record.versions) {
    if (!own.damaged || (own.value && !own.value->bytes)) continue;
    const auto patch = patch_for(record.key, own, copy.clock);
    for (const Version& theirs : copy.record.versions) {
      const auto& apart = theirs.side_rows.apart;
      if (!patch || !apart || !apart->held || record.find(theirs.dot) ||
          !leads_to(record.key, apart->held->sum, *patch, own.side_rows))
        continue;
      own.damaged = false;
      own.side_rows.apart = in_draft(apart->held, patch);
      return true;
    }
  }
  return false;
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
