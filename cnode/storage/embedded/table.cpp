#include "storage/embedded/table.h"

#include <utility>

namespace supervisorring::store {

namespace {

// What the containers and the allocator add.
constexpr std::size_t kRecordOverhead = 320, kEntryOverhead = 160;

std::size_t memory_of(const Record& record) { return kRecordOverhead + record.loaded_bytes(); }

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

// ---- writing ---------------------------------------------------------------------------------

void Table::put(const Record& old, Record record) {
  if (std::ranges::any_of(record.versions, lacks_value)) {
    Record loaded = old;
    load_values(loaded);
    for (Version& version : record.versions)
      if (lacks_value(version)) version = *loaded.find(version.dot);
  }
  record.position = change_header().history.add(record.seen, limits_.segment_length);
  branches_.replace(old, record);
  count(old, record);
  const auto stored = std::make_shared<const Record>(std::move(record));
  RecordPtr& unwritten = unwritten_[stored->key];
  backlog_ += memory_of(*stored) - (unwritten ? memory_of(*unwritten) : 0);
  unwritten = stored;
  update_cache(stored);
}

bool Table::collect_garbage() {
  return branches_.collect([this](const Key& key) { return find(key); });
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
  Transaction transaction{{}, side_rows_.take_transaction(), encode_header(header_)};
  Records records;
  records.reserve(unwritten_.size());
  for (const auto& [key, record] : unwritten_) records.push_back(record);
  std::ranges::sort(records, {}, &Record::position);  // so that the disk appends them
  transaction.rows.reserve(records.size());
  for (const RecordPtr& record : records) transaction.rows.push_back(to_row(*record));
  return transaction;
}

void Table::written(Position up_to) {
  std::erase_if(unwritten_, [&](const auto& each) {
    if (each.second->position > up_to) return false;
    backlog_ -= memory_of(*each.second);
    return true;
  });
  side_rows_.written(up_to);
}

}  // namespace supervisorring::store
