// Journal: the transactions of `states.db` that have committed, but are not in its tables yet.
//
// They form one stream of bytes, which is cut into the rows of the table `journal`. Each such slot
// fills a page and is overwritten in place, so a small transaction changes only that page. A slot
// has a checksum and tells whether the stream continues, so damage cannot pass for the end.
//
// All functions of Journal throw store::DiskError.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <string>

#include "otp/util/shared_function.h"
#include "storage/sqlite/sqlite_query.h"

namespace supervisorring {

class Journal {
 public:
  // Where the next transaction goes. The caller keeps it only if its own transaction commits.
  struct End {
    std::string header;  // The next one is stored as its difference from this one.
    std::size_t slot = 0;
    std::string bytes;  // that are already in this slot
  };

  explicit Journal(sqlite::Connection& file);

  // Visits the transactions in their order. `header` is the one in the tables.
  End replay(std::string header, const SharedFunction<void(store::Transaction)>& visit);
  End append(const End&, const store::Transaction&);
  // Empties the journal. The old bytes stay in the unused slots.
  void clear() { write_slot(0, "", Continues::no); }
  // REQUIRES: the journal is empty.
  void drop_unused_slots();

  std::size_t bytes_before(const End& end) const {
    return end.slot * slot_bytes_ + end.bytes.size();
  }

 private:
  enum class Continues : bool { no, yes };
  void write_slot(std::size_t slot, const std::string& bytes, Continues);

  sqlite::Connection& file_;
  const std::size_t slot_bytes_;
};

// JournalIndex: the latest version of each row in the journal, in memory. It hides the row of the
// same key in the tables, and so does an erased row.
//
// Only the writing thread changes it. That thread holds the mutex for the change alone, and never
// while it uses the file. A reader holds the mutex while it reads both this and the tables.
class JournalIndex {
 public:
  struct Content {
    std::string header;  // It is empty if the journal is.
    std::map<store::Key, store::Row> rows;
    std::map<store::Position, const store::Row*> by_position;
    std::map<store::SideRowId, store::StoredSideRow> side_rows;
    std::multiset<store::DueRow> due;
  };

  void add(store::Transaction);
  void clear();

  [[nodiscard]] std::unique_lock<std::mutex> lock() { return std::unique_lock(mutex_); }
  const Content& content() const { return content_; }

 private:
  std::mutex mutex_;
  Content content_;
};

}  // namespace supervisorring
