// SideTable: the side rows of a Disk, together with those that have not been written yet.
//
// It does not interpret them. Reads see every put() at once, and throw DiskError.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "storage/embedded/limits.h"
#include "storage/embedded/rows.h"

namespace supervisorring::store {

class SideTable {
 public:
  SideTable(Disk& disk, Header& header, const Limits& limits)
      : disk_(disk), header_(header), limits_(limits) {}

  struct Slice {
    std::vector<StoredSideRow> rows;  // in the order of their names
    std::optional<std::string> next;  // A limit was reached, and more rows may follow from here.
  };
  // An empty `end` is the end of the branch. The last row may exceed the bytes.
  Slice read(const Branch&, const RowRange&, std::size_t max_bytes = SIZE_MAX);
  Slice read_page(const Branch&, const RowsWanted&);
  std::optional<StoredSideRow> find(const SideRowId&);
  std::vector<Branch> branches_of(const Key& stored);

  // Rows count as written together with the latest position. So call this before rows that
  // accompany no record.
  Position advance();
  void put(StoredSideRow);
  void erase(SideRowId id) { put({std::move(id)}); }

  bool is_changed() const { return is_changed_; }
  bool is_written(Position position) const { return position <= written_; }
  std::size_t backlog() const { return backlog_; }
  std::vector<StoredSideRow> take_transaction();
  void written(Position up_to);

 private:
  struct Unwritten {
    StoredSideRow row;
    Position position{};
  };
  void visit(const SideRowId& from, const SideRowId& end, RowRange::Side,
             const Disk::Visit<StoredSideRow>&);

  Disk& disk_;
  Header& header_;
  const Limits limits_;
  std::map<SideRowId, Unwritten> unwritten_;
  std::size_t backlog_ = 0;
  Position written_ = Position::none;
  bool is_changed_ = false;
};

}  // namespace supervisorring::store
