#include "storage/embedded/table.h"

#include <utility>

namespace supervisorring::store {

namespace {

// What the containers and the allocator add.
constexpr std::size_t kRecordOverhead = 320, kEntryOverhead = 160;

std::size_t memory_of(const Record& record) { return kRecordOverhead + record.loaded_bytes(); }
std::size_t memory_of(const StoredSideRow& row) { return kRecordOverhead + row.sealed.size(); }

bool lacks_value(const Version& version) {
  return version.value && !version.value->bytes && !version.damaged;
}

RecordPtr without_large_values(const RecordPtr& record) {
  std::size_t bytes = 0;
  for (const Version& version : record->versions) bytes += version.value ? version.value->size : 0;
  if (bytes <= kSmallBody) return record;
  auto head = std::make_shared<Record>(*record);
  for (Version& version : head->versions)
    if (version.value) version.value->bytes = nullptr;
  return head;
}

auto find_part(auto& records, const std::string& part) {
  return std::ranges::lower_bound(
      records, part, {}, [](const RecordPtr& each) -> auto& { return each->key.part; });
}

}  // namespace

Table::Table(Disk& disk, const Limits& limits) : disk_(disk), limits_(limits) {
  const std::string stored = disk.header();
  if (stored.empty()) return;
  auto header = decode_header(stored);
  if (!header) throw DiskError{"its header has a wrong checksum", true};
  header_ = *std::move(header);
  header_.history.close_segment();
}

// ---- reading ---------------------------------------------------------------------------------

template <class Wanted>
Records Table::read_while(const Key& first, Wanted wanted) {
  Records records;
  if (header_.history.last() == Position::none) return records;
  auto newer = unwritten_.lower_bound(first);
  bool goes_on = true;
  const auto take_newer_before = [&](const Key* end) {
    for (; goes_on && newer != unwritten_.end() && (!end || newer->first < *end); ++newer) {
      goes_on = wanted(newer->first, records.size());
      if (goes_on && !newer->second->is_absent()) records.push_back(newer->second);
    }
  };
  disk_.rows_from(first, [&](Row&& row) {
    take_newer_before(&row.key);
    goes_on = goes_on && wanted(row.key, records.size());
    if (goes_on && (newer == unwritten_.end() || newer->first != row.key))
      records.push_back(std::make_shared<const Record>(from_row(std::move(row))));
    return goes_on;
  });
  take_newer_before(nullptr);
  return records;
}

const Records& Table::group(const std::string& name) {
  static const Records kNone;
  if (header_.history.last() == Position::none) return kNone;
  if (const auto found = cached_.find(name); found != cached_.end()) {
    cache_.splice(cache_.begin(), cache_, found->second);
    return cache_.front().records;
  }
  const auto has_name = [&](const Key& key, std::size_t) { return key.name == name; };
  Cached entry{name, read_while({name, {}}, has_name), kEntryOverhead + name.size()};
  for (RecordPtr& record : entry.records) {
    record = without_large_values(record);
    entry.bytes += memory_of(*record);
  }
  cache_bytes_ += entry.bytes;
  cache_.push_front(std::move(entry));
  cached_.emplace(cache_.front().name, cache_.begin());
  trim_cache();
  return cache_.front().records;
}

RecordPtr Table::find(const Key& key) {
  const Records& records = group(key.name);
  const auto found = find_part(records, key.part);
  if (found != records.end() && (*found)->key.part == key.part) return *found;
  return std::make_shared<const Record>(Record{key});
}

Records Table::from(const Key& first, std::size_t count) {
  return read_while(first, [count](const Key&, std::size_t found) { return found < count; });
}

// What has not been written stands behind all that has.
Records Table::after(Position position, std::size_t count) {
  Records records;
  disk_.rows_after(position, [&](Row&& row) {
    if (!unwritten_.contains(row.key))
      records.push_back(std::make_shared<const Record>(from_row(std::move(row))));
    return records.size() < count;
  });
  if (records.size() >= count) return records;
  for (const auto& [key, record] : unwritten_)
    if (record->position > position && !record->is_absent()) records.push_back(record);
  std::ranges::sort(records, {}, &Record::position);
  records.resize(std::min(records.size(), count));
  return records;
}

void Table::load_values(Record& record) {
  if (std::ranges::none_of(record.versions, lacks_value)) return;
  if (const auto newer = unwritten_.find(record.key); newer != unwritten_.end())
    record.versions = newer->second->versions;
  else attach_body(record, disk_.body(record.position));
}

// ---- side rows -------------------------------------------------------------------------------

std::vector<StoredSideRow> Table::side_rows_of_all_branches(const Key& key) {
  const SideRowId first{key, "", ""};
  std::vector<StoredSideRow> rows;
  disk_.side_rows_from(first, [&](StoredSideRow&& row) {
    if (row.id.key != key) return false;
    if (!unwritten_side_rows_.contains(row.id)) rows.push_back(std::move(row));
    return true;
  });
  for (auto newer = unwritten_side_rows_.lower_bound(first);
       newer != unwritten_side_rows_.end() && newer->first.key == key; ++newer)
    if (!newer->second.row.sealed.empty()) rows.push_back(newer->second.row);
  return rows;
}

// It returns them in the order of their names. An empty `end` is the end of the branch.
std::vector<StoredSideRow> Table::stored_side_rows(const Key& key, const Dot& branch,
                                                   const RowRange& range) {
  const SideRowId from{key, branch_name(branch), range.from};
  const SideRowId end{key, range.end.empty() ? from.branch + '\0' : from.branch, range.end};
  if (end <= from) return {};
  const bool is_last = range.side == RowRange::Side::last;

  std::vector<StoredSideRow> rows;
  const auto take = [&](StoredSideRow&& row) {
    if (row.id < from || row.id >= end) return false;
    if (!unwritten_side_rows_.contains(row.id)) rows.push_back(std::move(row));
    return rows.size() < range.count;
  };
  if (is_last) disk_.side_rows_before(end, take);
  else disk_.side_rows_from(from, take);

  const auto take_unwritten = [&](auto next, auto stop) {
    for (std::size_t left = range.count; left > 0 && next != stop; ++next) {
      if (next->second.row.sealed.empty()) continue;
      rows.push_back(next->second.row);
      --left;
    }
  };
  const auto first = unwritten_side_rows_.lower_bound(from);
  const auto past = unwritten_side_rows_.lower_bound(end);
  if (is_last) take_unwritten(std::make_reverse_iterator(past), std::make_reverse_iterator(first));
  else take_unwritten(first, past);

  std::ranges::sort(
      rows, {}, [](const StoredSideRow& row) -> auto& { return row.id.name; });
  if (rows.size() > range.count && is_last)
    rows.erase(rows.begin(), rows.end() - static_cast<std::ptrdiff_t>(range.count));
  if (rows.size() > range.count) rows.resize(range.count);
  return rows;
}

std::vector<SideRow> Table::side_rows(const Key& key, const Dot& branch, const RowRange& range) {
  std::vector<SideRow> rows;
  for (const StoredSideRow& stored : stored_side_rows(key, branch, range)) {
    auto row = from_stored(stored);
    if (!row) throw DiskError{"a side row has a wrong checksum"};
    rows.push_back(*std::move(row));
  }
  return rows;
}

void Table::load_side_rows(const Key& key, Version& version, WithLazyRows with_lazy) {
  if (!version.side_rows.exist() || version.damaged) return;
  const Dot& branch = version.side_rows.branch;
  const auto between = [&](const char* from, const char* end, std::size_t count) {
    return stored_side_rows(key, branch, {from, end, RowRange::Side::first, count});
  };
  const bool skips = with_lazy == WithLazyRows::no && !between(kLazyRows, kLazyRowsEnd, 1).empty();
  std::vector<StoredSideRow> found = between("", skips ? kLazyRows : "", SIZE_MAX);
  if (skips) std::ranges::move(between(kLazyRowsEnd, "", SIZE_MAX), std::back_inserter(found));

  std::vector<SideRow> rows;
  for (const StoredSideRow& stored : found)
    if (auto row = from_stored(stored)) rows.push_back(*std::move(row));
  if (skips ? rows.size() < found.size() : !version.side_rows.match(rows)) version.damaged = true;
  else version.side_rows.all = std::make_shared<const std::vector<SideRow>>(std::move(rows));
}

std::optional<SideRow> Table::side_row(const Key& key, const Dot& branch, const std::string& name) {
  const SideRowId id{key, branch_name(branch), name};
  if (const auto newer = unwritten_side_rows_.find(id); newer != unwritten_side_rows_.end())
    return from_stored(newer->second.row);
  std::optional<SideRow> found;
  disk_.side_rows_from(id, [&](StoredSideRow&& row) {
    if (row.id != id) return false;
    found = from_stored(row);
    if (!found) throw DiskError{"a side row has a wrong checksum"};
    return false;
  });
  return found;
}

void Table::put_side_row(StoredSideRow row) {
  const auto [entry, is_new] = unwritten_side_rows_.try_emplace(row.id);
  backlog_ += memory_of(row) - (is_new ? 0 : memory_of(entry->second.row));
  entry->second = {std::move(row), header_.history.last()};
  header_.has_had_side_rows = true;
}

void Table::edit_side_rows(const Key& key, const Dot& branch, const SideRowEdits& edits) {
  for (const std::string& name : edits.erase) put_side_row({{key, branch_name(branch), name}});
  for (const SideRow& row : edits.put) put_side_row(to_stored(key, branch, row));
}

// Returns the side rows of the branches that `record` does not continue.
std::vector<StoredSideRow> Table::unused_side_rows(const Record& old, const Record& record) {
  if (old.lost) return side_rows_of_all_branches(old.key);
  std::vector<StoredSideRow> unused;
  for (const Version& version : old.versions) {
    const auto continues = [&](const Version& each) {
      return each.side_rows.exist() && !each.side_rows.all &&
             each.side_rows.branch == version.side_rows.branch;
    };
    if (!version.side_rows.exist() || std::ranges::any_of(record.versions, continues)) continue;
    std::ranges::move(stored_side_rows(old.key, version.side_rows.branch, {.count = SIZE_MAX}),
                      std::back_inserter(unused));
  }
  return unused;
}

// ---- writing ---------------------------------------------------------------------------------

void Table::put(const Record& old, Record record) {
  if (std::ranges::any_of(record.versions, lacks_value)) {
    Record loaded = old;
    load_values(loaded);
    for (Version& version : record.versions)
      if (lacks_value(version)) version = *loaded.find(version.dot);
  }
  const std::vector<StoredSideRow> unused = unused_side_rows(old, record);
  record.position = change_header().history.add(record.seen, limits_.segment_length);
  for (const StoredSideRow& row : unused) put_side_row({row.id});
  for (Version& version : record.versions) {
    const auto rows = std::exchange(version.side_rows.all, nullptr);
    if (!rows) continue;
    version.side_rows.branch = version.dot;
    for (const SideRow& row : *rows) put_side_row(to_stored(record.key, version.dot, row));
  }
  count(old, record);
  const auto stored = std::make_shared<const Record>(std::move(record));
  RecordPtr& unwritten = unwritten_[stored->key];
  backlog_ += memory_of(*stored) - (unwritten ? memory_of(*unwritten) : 0);
  unwritten = stored;
  update_cache(stored);
}

void Table::count(const Record& old, const Record& record) {
  const auto records_in = [](const Record& each) -> std::size_t {
    return each.lost || !each.versions.empty() ? 1 : 0;
  };
  header_.records += records_in(record) - std::min(header_.records, records_in(old));
  header_.bytes += record.value_bytes() - std::min(header_.bytes, old.value_bytes());
  header_.highest_floor = std::max(header_.highest_floor, record.floor);
  header_.highest_epoch = std::max(header_.highest_epoch, record.floor);
  for (const Version& version : record.versions)
    header_.highest_epoch = std::max(header_.highest_epoch, version.epoch);
}

void Table::update_cache(const RecordPtr& record) {
  const auto found = cached_.find(record->key.name);
  if (found == cached_.end()) return;
  Cached& entry = *found->second;
  cache_bytes_ -= entry.bytes;
  auto place = find_part(entry.records, record->key.part);
  if (place != entry.records.end() && (*place)->key.part == record->key.part) {
    entry.bytes -= memory_of(**place);
    place = entry.records.erase(place);
  }
  if (!record->is_absent())
    entry.bytes += memory_of(**entry.records.insert(place, without_large_values(record)));
  cache_bytes_ += entry.bytes;
  trim_cache();
}

void Table::trim_cache() {
  for (; cache_bytes_ > limits_.cache_bytes && cache_.size() > 1; cache_.pop_back()) {
    cache_bytes_ -= cache_.back().bytes;
    cached_.erase(cache_.back().name);
  }
}

Transaction Table::take_transaction() {
  is_changed_ = false;
  Transaction transaction{{}, {}, encode_header(header_)};
  Records records;
  records.reserve(unwritten_.size());
  for (const auto& [key, record] : unwritten_) records.push_back(record);
  std::ranges::sort(records, {}, &Record::position);  // so that the disk appends them
  transaction.rows.reserve(records.size());
  for (const RecordPtr& record : records) transaction.rows.push_back(to_row(*record));
  for (const auto& [id, each] : unwritten_side_rows_) transaction.side_rows.push_back(each.row);
  return transaction;
}

void Table::written(Position up_to) {
  std::erase_if(unwritten_, [&](const auto& each) {
    if (each.second->position > up_to) return false;
    backlog_ -= memory_of(*each.second);
    return true;
  });
  std::erase_if(unwritten_side_rows_, [&](const auto& each) {
    if (each.second.position > up_to) return false;
    backlog_ -= memory_of(each.second.row);
    return true;
  });
}

}  // namespace supervisorring::store
