#include "sim_disk.h"

#include <algorithm>

#include "cluster/views/view_record.h"
#include "supervisorring/external_format.h"

namespace supervisorring::sim {

void SimDisk::put(Rows& all, const std::vector<replica::Row>& rows) {
  for (const replica::Row& row : rows) all.insert_or_assign(external_form(row.key), row);
}

void SimDisk::write(std::int64_t number, std::vector<replica::Row> rows) {
  put(in_memory_, rows);
  begin(number, [this, rows = std::move(rows)] { put(on_disk_, rows), ++transactions_; });
}

void SimViewFile::write(const std::string& file, Bytes content,
                        std::map<std::string, Bytes>& files) {
  drop_waiting();
  begin(0, [this, &files, file, content = std::move(content)] {
    files[file] = last_written_ = content;
  });
}

std::vector<replica::Row> SimDisk::rows() const {
  std::vector<replica::Row> rows;
  for (const auto& [key, row] : on_disk_)
    if (row.value) rows.push_back(row);
  return rows;
}

void SlowDisk::begin(std::int64_t number, SharedFunction<void()> write) {
  const Instant before = under_way_.empty() ? Instant{} : under_way_.back().at;
  under_way_.push_back({std::max(before, written_at_()), number, std::move(write)});
}

std::optional<Instant> SlowDisk::next() const {
  return under_way_.empty() ? std::nullopt : std::optional(under_way_.front().at);
}

std::int64_t SlowDisk::finish_next() {
  const Write write = std::move(under_way_.front());
  under_way_.pop_front();
  write.write();
  return write.number;
}

void SimDisk::crash() {
  if (!next()) return;
  SlowDisk::crash();
  in_memory_ = on_disk_;
}

void SimDisk::lose() { on_disk_.clear(), in_memory_.clear(), SlowDisk::crash(), transactions_ = 0; }

// Each entry has the key {{Supervisor, Id}} (replica.cpp).
SimDisk::Knows SimDisk::knows(const Term& supervisor, const Term& id) const {
  const auto row = in_memory_.find(external_form(tuple(tuple(supervisor, id))));
  if (row == in_memory_.end()) return Knows::nothing;
  return row->second.value ? Knows::child : Knows::deletion;
}

std::map<Bytes, Bytes> SimDisk::children() const {
  std::map<Bytes, Bytes> children;
  for (const auto& [key, row] : in_memory_)
    if (row.key.is_tuple(1) && row.value) children.emplace(key, external_form(*row.value));
  return children;
}

}  // namespace supervisorring::sim
