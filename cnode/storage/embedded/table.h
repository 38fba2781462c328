// Table: the records of one replica, on a Disk. Only a bounded cache and the changes that have not
// been written yet are in memory.
//
// Reads see every put() at once. They throw DiskError, and a put() that throws has changed nothing.
// A record that is read has its small values, and load_values() adds the rest.
#pragma once

#include <list>
#include <map>
#include <unordered_map>

#include "storage/embedded/branches.h"

namespace supervisorring::store {

using Records = std::vector<RecordPtr>;

class Table {
 public:
  Table(Disk& disk, const Limits& limits);
  Table(const Table&) = delete;
  Table& operator=(const Table&) = delete;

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
  // It marks the versions that it finds damaged. REQUIRES: the record is current.
  void load_values(Record&);
  Branches& branches() { return branches_; }
  const Branches& branches() const { return branches_; }

  // ---- writing ---------------------------------------------------------------------------------
  // Replaces `old`, which is current. Versions that come with their side rows get a new branch.
  void put(const Record& old, Record);
  // Call it in each step. Returns true if it has erased a page of rows that no version has.
  bool collect_garbage();

  // Tells whether anything has changed since the last transaction was taken.
  bool is_changed() const { return is_changed_ || side_rows_.is_changed(); }
  std::size_t backlog() const { return backlog_ + side_rows_.backlog(); }
  // Returns all that has not been written, which reaches up to header().history.last().
  Transaction take_transaction();
  void written(Position up_to);

 private:
  struct Cached {
    std::string name;
    Records records;
    std::size_t bytes = 0;
  };

  template <class Wanted>
  Records read_while(const Key& first, Wanted);
  void count(const Record& old, const Record&);
  void update_cache(const RecordPtr&);
  void trim_cache();

  Disk& disk_;
  const Limits limits_;
  Header header_;
  bool is_changed_ = false;

  std::map<Key, RecordPtr> unwritten_;  // with their values. An absent record erases its row
  std::size_t backlog_ = 0;
  SideTable side_rows_{disk_, header_, limits_};
  Branches branches_{side_rows_, limits_};

  std::list<Cached> cache_;  // the most recently used first
  std::unordered_map<std::string_view, std::list<Cached>::iterator> cached_;
  std::size_t cache_bytes_ = 0;
};

}  // namespace supervisorring::store
