// Table: the records of one replica, on a Disk. Only a bounded cache and the changes that have not
// been written yet are in memory.
//
// Reads see every put() at once. They throw DiskError, and a put() that throws has changed nothing.
// A record that is read has its small values, and load_values() adds the rest.
#pragma once

#include <list>
#include <map>
#include <unordered_map>

#include "storage/embedded/limits.h"
#include "storage/embedded/rows.h"

namespace supervisorring::store {

using Records = std::vector<RecordPtr>;

class Table {
 public:
  Table(Disk& disk, const Limits& limits);

  const Header& header() const { return header_; }
  Header& change_header() {
    is_changed_ = true;
    return header_;
  }
  void count_tick() { ++header_.ticks_since_aging; }  // it is not worth a transaction

  // ---- reading ---------------------------------------------------------------------------------
  // Returns the records of that name by their parts, with tombstones. The next call invalidates it.
  const Records& group(const std::string& name);
  RecordPtr find(const Key&);  // never null
  // These return at most `count` records. Fewer mean that there are no more.
  Records from(const Key&, std::size_t count);
  Records after(Position, std::size_t count);
  // These mark the versions that they find damaged. REQUIRES: the record is current.
  void load_values(Record&);
  // Without the lazy rows of a version, its digest cannot show that another row is missing.
  void load_side_rows(const Key&, Version&, WithLazyRows = WithLazyRows::yes);
  // For these, a damaged row is an error.
  std::optional<SideRow> side_row(const Key&, const Dot& branch, const std::string& name);
  // Returns them in the order of their names.
  std::vector<SideRow> side_rows(const Key&, const Dot& branch, const RowRange&);

  // ---- writing ---------------------------------------------------------------------------------
  // Replaces `old`, which is current. Versions that come with their side rows get a new branch.
  void put(const Record& old, Record);
  // REQUIRES: it directly follows the put() of the version that has these edits.
  void edit_side_rows(const Key&, const Dot& branch, const SideRowEdits&);

  bool is_changed() const { return is_changed_; }  // since the last transaction was taken
  std::size_t backlog() const { return backlog_; }
  // Returns all that has not been written, which reaches up to header().history.last().
  Transaction take_transaction();
  void written(Position up_to);

 private:
  struct Cached {
    std::string name;
    Records records;
    std::size_t bytes = 0;
  };
  struct UnwrittenSideRow {
    StoredSideRow row;
    Position position;
  };

  template <class Wanted>
  Records read_while(const Key& first, Wanted);
  std::vector<StoredSideRow> side_rows_of_all_branches(const Key&);
  std::vector<StoredSideRow> stored_side_rows(const Key&, const Dot& branch, const RowRange&);
  std::vector<StoredSideRow> unused_side_rows(const Record& old, const Record&);
  void put_side_row(StoredSideRow);
  void count(const Record& old, const Record&);
  void update_cache(const RecordPtr&);
  void trim_cache();

  Disk& disk_;
  const Limits limits_;
  Header header_;
  bool is_changed_ = false;

  std::map<Key, RecordPtr> unwritten_;  // with their values. An absent record erases its row
  std::map<SideRowId, UnwrittenSideRow> unwritten_side_rows_;
  std::size_t backlog_ = 0;

  std::list<Cached> cache_;  // the most recently used first
  std::unordered_map<std::string_view, std::list<Cached>::iterator> cached_;
  std::size_t cache_bytes_ = 0;
};

}  // namespace supervisorring::store
