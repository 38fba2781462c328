#include "storage/sqlite/journal_index.h"

#include <utility>

namespace supervisorring {

void JournalIndex::add(store::Transaction transaction) {
  const auto held = lock();
  auto& [header, rows, by_position, side_rows, due] = content_;
  header = std::move(transaction.header);
  for (store::Row& row : transaction.rows) {
    store::Row& latest = rows[row.key];
    by_position.erase(latest.position);
    latest = std::move(row);
    by_position.emplace_hint(by_position.end(), latest.position, &latest);
  }
  for (store::StoredSideRow& row : transaction.side_rows) {
    store::StoredSideRow& latest = side_rows[row.id];
    if (latest.due != store::DueTime::never) due.extract({latest.due, row.id.key, row.id.name});
    if (row.due != store::DueTime::never) due.insert({row.due, row.id.key, row.id.name});
    latest = std::move(row);
  }
}

void JournalIndex::clear() {
  Content old;  // It is freed without the mutex.
  const auto held = lock();
  std::swap(old, content_);
}

}  // namespace supervisorring
