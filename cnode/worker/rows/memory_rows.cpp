#include "worker/rows/memory_rows.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "worker/rows/row_format.h"

namespace supervisorring {

void MemoryRows::write(const Term& edits) {
  const Term &erased = edits[0], &put = edits[1];
  for (const Term& name : erased.elements()) {
    if (name.bytes() == row_format::kAllRows) rows_.clear();
    else rows_.erase(Bytes(name.bytes()));
  }
  for (const Term& side_row : put.elements())
    if (const BytesView name = side_row[0].bytes(); name.starts_with(row_format::kAllRows))
      rows_.insert_or_assign(Bytes(name), side_row[2]);
}

Term MemoryRows::read(const RowsQuery& query) const {
  const RowChanges selected = query.select(rows_);
  const std::size_t count = std::min(selected.size(), query.count);
  const std::size_t skipped = query.kind == RowsQuery::Kind::last ? selected.size() - count : 0;

  std::vector<Term> side_rows;
  auto row = std::next(selected.begin(), static_cast<std::ptrdiff_t>(skipped));
  for (; side_rows.size() < count; ++row)
    side_rows.push_back(tuple(binary(row->first), integer(0), row->second));
  return Term::list(std::move(side_rows));
}

}  // namespace supervisorring
