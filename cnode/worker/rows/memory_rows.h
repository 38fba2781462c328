// MemoryRows: stands in for a store's rows of one server, in a TestWorker.
#pragma once

#include <utility>

#include "cluster/member/server_write.h"
#include "worker/rows/row_query.h"

namespace supervisorring {

class MemoryRows {
 public:
  MemoryRows() = default;
  // REQUIRES: none of them is deleted.
  explicit MemoryRows(RowChanges rows) : rows_(std::move(rows)) {}

  // Ignores the edits of other side rows.
  void write(const store::SideRowEdits&);
  // Returns side rows, as Store::read_rows() does.
  Term read(const RowsQuery&) const;
  const RowChanges& all() const { return rows_; }

 private:
  RowChanges rows_;
};

}  // namespace supervisorring
