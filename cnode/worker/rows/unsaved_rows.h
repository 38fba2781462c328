// UnsavedRows: the changes of a server's rows from their step until the store is known to have
// them. It is a part of the ledger.
#pragma once

#include "cluster/member/side_rows.h"
#include "worker/rows/row_read.h"

namespace supervisorring {

class UnsavedRows {
 public:
  void add(const RowChanges&);
  // The server has deleted itself.
  void delete_all() { next_ = {.deletes_all = true}; }
  void show_to(RowRead&) const;

  // Appends to the edits of a write that begins.
  void begin_write(store::SideRowEdits&);
  // The store makes a candidate's write only after its answer. So its changes stay unsaved, and go
  // with the next write again.
  enum class Made : bool { later, yes };
  void written(Made);
  bool empty() const { return next_.empty() && writing_.empty(); }

 private:
  struct Batch {
    bool deletes_all = false;  // before the changes
    RowChanges changes = {};

    bool empty() const { return !deletes_all && changes.empty(); }
  };

  Batch next_, writing_;
};

}  // namespace supervisorring
