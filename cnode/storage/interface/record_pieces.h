// How a record of a backup with many side rows passes between a command and a member. A file has
// it whole.
//
//   {large, Record}                          without its side rows
//   {rows, [SideRow], Checksum, more | last} in the order of their names
//
// If `large` comes again before `last`, the record begins anew.
//
// For the request `export`, the member joins the pieces itself.
#pragma once

#include <optional>
#include <vector>

#include "storage/interface/backup_record.h"

namespace supervisorring {

// A piece keeps the node's thread busy for a few milliseconds.
inline constexpr std::size_t kRowsOfPiece = 1'024, kBytesOfPiece = 1 << 20;

Term head_piece(const BackupRecord&);
Term rows_piece(const store::RowsPage&);
// Verifies the checksum. `next` only tells whether more follow.
Result<store::RowsPage> read_rows_piece(const Term&);

// Takes a record as a file has it.
bool needs_pieces(const Term& record);
// Moves the side rows out of the record.
std::vector<store::RowsPage> split_rows(BackupRecord&);

class PieceJoiner {
 public:
  // Takes the entries of a page, and appends the records that they complete.
  std::optional<Error> join(const Term& entries, std::vector<Term>& records);
  bool is_amid_record() const { return record_.has_value(); }

 private:
  std::optional<BackupRecord> record_;
};

}  // namespace supervisorring
