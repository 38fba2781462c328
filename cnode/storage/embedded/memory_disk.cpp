#include "storage/embedded/memory_disk.h"

namespace supervisorring::store {

namespace {

Row as_read(const Row& row) {
  return {row.key, row.position, row.head, row.body->size() <= kSmallBody ? row.body : nullptr};
}

DueRow due_row_of(const StoredSideRow& row) { return {row.due, row.id.key, row.id.name}; }

}  // namespace

void MemoryDisk::rows_from(const Key& key, const Visit<Row>& visit) {
  auto row = positions_.lower_bound(key);
  while (row != positions_.end() && visit(as_read(rows_.at(row->second)))) ++row;
}

void MemoryDisk::rows_after(Position position, const Visit<Row>& visit) {
  auto row = rows_.upper_bound(position);
  while (row != rows_.end() && visit(as_read(row->second))) ++row;
}

void MemoryDisk::side_rows_from(const SideRowId& id, const Visit<StoredSideRow>& visit) {
  auto row = side_rows_.lower_bound(id);
  while (row != side_rows_.end() && visit(StoredSideRow(row->second))) ++row;
}

void MemoryDisk::side_rows_before(const SideRowId& id, const Visit<StoredSideRow>& visit) {
  auto row = std::make_reverse_iterator(side_rows_.lower_bound(id));
  while (row != side_rows_.rend() && visit(StoredSideRow(row->second))) ++row;
}

void MemoryDisk::due_after(const DueRow& cursor, const Visit<DueRow>& visit) {
  auto row = due_.upper_bound(cursor);
  while (row != due_.end() && visit(DueRow(*row))) ++row;
}

void MemoryDisk::write(Transaction transaction) {
  header_ = std::move(transaction.header);
  for (Row& row : transaction.rows) {
    if (const auto old = positions_.extract(row.key)) rows_.erase(old.mapped());
    if (row.head.empty()) continue;
    Row& stored = rows_[positions_[row.key] = row.position];
    stored = std::move(row);
  }
  for (const StoredSideRow& row : transaction.side_rows) {
    // Another branch may have an equal entry, which erase() would remove too.
    if (const auto old = side_rows_.extract(row.id)) (void)due_.extract(due_row_of(old.mapped()));
    if (row.sealed.empty()) continue;
    if (row.due != DueTime::never) due_.insert(due_row_of(row));
    side_rows_.emplace(row.id, row);
  }
}

}  // namespace supervisorring::store
