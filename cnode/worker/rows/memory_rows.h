// MemoryRows: stands in for a store's rows of one server, in a TestWorker.
#pragma once

#include <utility>

#include "worker/rows/row_query.h"

namespace supervisorring {

class MemoryRows {
 public:
  MemoryRows() = default;
  // REQUIRES: none of them is deleted.
  explicit MemoryRows(RowChanges rows) : rows_(std::move(rows)) {}

  // Takes the edits of storage/interface/store.h, and ignores those of other side rows.
  void write(const Term& edits);
  // Returns side rows, as Store::read_rows() does.
  Term read(const RowsQuery&) const;
  const RowChanges& all() const { return rows_; }

 private:
  RowChanges rows_;
};

}  // namespace supervisorring
