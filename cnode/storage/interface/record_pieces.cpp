#include "storage/interface/record_pieces.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <string>
#include <utility>

#include "cluster/member/server_write.h"

namespace supervisorring {
namespace {

Term checksum_of_piece(const std::vector<store::SideRow>& rows) {
  std::uint64_t sum = 0;
  for (const store::SideRow& row : rows) sum += static_cast<std::uint64_t>(store::checksum_of(row));
  return integer(static_cast<std::int64_t>(sum));
}

}  // namespace

Term head_piece(const BackupRecord& record) { return tuple(atom("large"), to_term(record)); }

Term rows_piece(const store::RowsPage& page) {
  return tuple(atom("rows"), side_rows_term(page.rows), checksum_of_piece(page.rows),
               atom(page.next ? "more" : "last"));
}

Result<store::RowsPage> read_rows_piece(const Term& piece) {
  auto rows = piece.is_tagged("rows", 4) ? side_rows_in(piece[1]) : std::nullopt;
  if (!rows || piece[2] != checksum_of_piece(*rows))
    return Error{"expected side rows with a right checksum, got " + to_text(piece, 100)};

  store::RowsPage page{*std::move(rows)};
  if (!piece[3].is_atom("last")) page.next.emplace();
  return page;
}

bool needs_pieces(const Term& record) {
  if (!record.is_tagged("state", 4) && !record.is_tagged("state", 5)) return false;
  const Term& side_rows = record[3];
  if (!side_rows.is_proper_list()) return false;
  if (side_rows.elements().size() > kRowsOfPiece) return true;

  std::size_t bytes = 0;
  for (const store::SideRow& row : side_rows_in(side_rows).value_or(std::vector<store::SideRow>()))
    bytes += row.size();
  return bytes > kBytesOfPiece;
}

// Of two rows with one name, the later one counts.
std::vector<store::RowsPage> split_rows(BackupRecord& record) {
  std::map<std::string, store::SideRow*> latest;
  for (store::SideRow& row : record.side_rows) latest[row.name] = &row;

  std::vector<store::RowsPage> pages(1);
  std::size_t bytes = 0;
  for (const auto& [name, row] : latest) {
    if (pages.back().rows.size() == kRowsOfPiece || bytes >= kBytesOfPiece) {
      pages.back().next = name;
      pages.emplace_back();
      bytes = 0;
    }
    bytes += pages.back().rows.emplace_back(std::move(*row)).size();
  }
  record.side_rows.clear();
  return pages;
}

std::optional<Error> PieceJoiner::join(const Term& entries, std::vector<Term>& records) {
  for (const Term& entry : entries.elements()) {
    if (entry.is_tagged("large", 2)) {
      Result<BackupRecord> head = read_backup_record(entry[1]);
      if (!head) return Error{head.error()};
      record_ = std::move(head).value();
    } else if (!record_) {
      records.push_back(entry);
    } else {
      Result<store::RowsPage> page = read_rows_piece(entry);
      if (!page) return Error{page.error()};
      std::ranges::move(page->rows, std::back_inserter(record_->side_rows));
      if (page->next) continue;
      records.push_back(to_term(*record_));
      record_.reset();
    }
  }
  return std::nullopt;
}

}  // namespace supervisorring
