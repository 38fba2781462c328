// JournalIndex: the latest version of each row in the journal, in memory. It hides the row of the
// same key in the tables, and so does an erased row.
//
// Only the writing thread changes it. That thread holds the mutex for the change alone, and never
// while it uses the file. A reader holds the mutex while it reads both this and the tables.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <string>

#include "storage/embedded/disk.h"

namespace supervisorring {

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
