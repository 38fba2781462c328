#include "worker/rows/unsaved_rows.h"

#include <utility>

#include "worker/rows/row_format.h"

namespace supervisorring {

void UnsavedRows::add(const RowChanges& changes) {
  for (const auto& [name, bytes] : changes) next_.changes.insert_or_assign(name, bytes);
}

void UnsavedRows::show_to(RowRead& read) const {
  for (const Batch* const batch : {&next_, &writing_}) {
    read.lay_under(batch->changes);
    if (batch->deletes_all) read.ignore_older();
  }
}

void UnsavedRows::begin_write(store::SideRowEdits& edits) {
  writing_ = std::exchange(next_, {});
  if (writing_.deletes_all) edits.erase.emplace_back(row_format::kAllRows);
  for (const auto& [name, bytes] : writing_.changes) {
    if (bytes.is_nil()) edits.erase.push_back(name);
    else edits.put.push_back({name, store::DueTime::never, Bytes(bytes.bytes())});
  }
}

void UnsavedRows::written(Made made) {
  Batch written = std::exchange(writing_, {});
  if (made == Made::yes || next_.deletes_all) return;
  next_.deletes_all = written.deletes_all;
  next_.changes.merge(written.changes);
}

}  // namespace supervisorring
