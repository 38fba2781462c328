// The changes and the housekeeping of LocalCopy. local_copy_pages.cpp has the catching up.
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
  table_.put(old, std::move(record));
  if (header().fill != Fill::partial) changed_.push_back(old.key);
}

Record LocalCopy::inspect(const Record& stored, const Clock& known) {
  Record record = stored;
  if (record.lost) record.seen = needed_by(record);
  const auto is_known = [&](const Version& version) { return known.covers(version.dot); };
  if (!std::ranges::all_of(record.versions, is_known)) table_.load_values(record);
  for (Version& version : record.versions) {
    if (!is_known(version)) table_.load_side_rows(record.key, version);
    else if (version.value) version.value->bytes = nullptr;
  }
  return record;
}

Record LocalCopy::load(const Record& stored, const Clock& known) {
  Record record = inspect(stored, known);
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
    if (change.version->side_rows.bytes > kMaxSideRowBytes)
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
  Header& header = table_.change_header();
  header.clock.raise(change.dot);
  if (header.fill == Fill::empty) header.fill = Fill::whole;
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
  header = {.fill = records.empty() ? Fill::empty : Fill::partial,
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

}  // namespace supervisorring::store
