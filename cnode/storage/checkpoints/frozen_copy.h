// FrozenCopy: reads the records of a replica as they were at one instant, while writes go on.
//
// It copies on write. A record that changes before it has been read is kept in a queue, and is
// among the next that are read. Of many side rows it keeps only those that change.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "storage/embedded/replica.h"

namespace supervisorring {

// RecordQueue: loaded records that wait to be read, in memory while they are few, and otherwise on
// the replica's disk. They come out in no particular order.
class RecordQueue {
 public:
  // These throw store::DiskError.
  void push(store::Replica&, store::Record);
  store::Record pop();  // REQUIRES: it is not empty.

  bool empty() const { return in_memory_.empty() && spooled_ == 0; }

 private:
  bool spool(store::Replica&, const store::Record&);
  store::Record unspool();

  std::vector<store::Record> in_memory_;
  std::size_t bytes_ = 0;
  std::unique_ptr<store::Spool> spool_;
  std::size_t spooled_ = 0;
  std::map<store::Dot, store::HeldRowsPtr> holds_;  // of the spooled versions
};

class FrozenCopy {
 public:
  explicit FrozenCopy(const store::Replica& replica)
      : writer_(replica.next_dot().writer), last_(replica.header().history.last()) {}

  // Call it with each record of the replica that is about to change.
  void keep(store::Replica&, const store::Record&);
  // Returns more loaded records, in no order, and perhaps none.
  Result<std::vector<store::Record>> next_page(store::Replica&);
  void skip_all() { next_.reset(); }
  bool is_read() const { return !next_ && kept_.empty(); }

 private:
  bool is_original(const store::Record&) const;

  const store::Writer writer_;
  const store::Position last_;
  std::optional<store::Key> next_ = store::Key{};
  RecordQueue kept_;
  std::optional<Error> failure_;
};

}  // namespace supervisorring
