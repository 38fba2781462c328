// StagedRows: what the running handler of a server has put and deleted. A crash drops it, and a
// step passes it on to the ledger, together with a snapshot of the state.
//
// The record has the size of all rows, which is limited. So before the step, the server has to read
// the rows that these changes replace. A step beyond the limit thus fails before the front hears of
// it, and the store never has to refuse a write that other steps share. A broken limit throws
// GenServer::Exit{not_saved, Text}.
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "supervisorring/durable_terms.h"
#include "worker/rows/row_read.h"

namespace supervisorring {

// kMaxLazyRowBytes of storage/interface/types.h is the same.
inline constexpr std::size_t kMaxBytesOfRows = 48U << 20;

// Returns what a row, or its deletion, counts against the limits.
std::size_t size_of_row(BytesView name, const Term& bytes);

class StagedRows {
 public:
  // An activation may move a whole state into rows, so the limit of a handler does not count there.
  enum class Counts : bool { no, yes };
  // `bytes` is a binary, or [] to delete the row. With `reencode`, the value gets the later fields
  // of the stored row that it replaces, unless the handler has deleted that.
  void stage(Bytes name, Term bytes, Counts = Counts::yes,
             durable::RowType::Reencode reencode = nullptr);
  // Deletes the result of a RowRead, however large it is.
  void delete_read(const Term& rows);
  const RowChanges& changes() const { return changes_; }

  // Returns the read that total_after() still needs, if any.
  std::optional<RowsQuery> missing_read() const;
  // Takes the result of that RowRead, or the text with which the store has refused it.
  void take_replaced(const RowsQuery& asked, const Term& rows);
  void refuse(const Term& text) { refusal_ = text; }
  // Returns the size of all rows with these changes, given that without them.
  std::size_t total_after(std::size_t before) const;

 private:
  void keep_later_fields(const Bytes& name, BytesView replaced);

  RowChanges changes_;
  std::map<Bytes, durable::RowType::Reencode> typed_;  // of some `changes_`
  std::size_t bytes_ = 0, exempt_bytes_ = 0;           // of `changes_`
  std::map<Bytes, std::size_t> replaced_;              // the sizes by name, with 0 for a new row
  std::optional<Term> refusal_;
};

}  // namespace supervisorring
