#include "worker/rows/memory_rows.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "worker/rows/row_format.h"

namespace supervisorring {

void MemoryRows::write(const store::SideRowEdits& edits) {
  for (const std::string& name : edits.erase) {
    if (name == row_format::kAllRows) rows_.clear();
    else rows_.erase(name);
  }
  for (const store::SideRow& row : edits.put)
    if (row.name.starts_with(row_format::kAllRows))
      rows_.insert_or_assign(row.name, binary(row.bytes));
}

Term MemoryRows::read(const RowsQuery& query) const {
  const RowChanges selected = query.select(rows_);
  const std::size_t count = std::min(selected.size(), query.count);
  const std::size_t skipped = query.kind == RowsQuery::Kind::last ? selected.size() - count : 0;

  std::vector<store::SideRow> side_rows;
  auto row = std::next(selected.begin(), static_cast<std::ptrdiff_t>(skipped));
  for (; side_rows.size() < count; ++row)
    side_rows.push_back({row->first, store::DueTime::never, Bytes(row->second.bytes())});
  return side_rows_term(side_rows);
}

}  // namespace supervisorring
