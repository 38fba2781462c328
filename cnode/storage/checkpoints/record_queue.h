// RecordQueue: loaded records that wait to be read, in memory while they are few, and otherwise on
// the replica's disk. They come out in no particular order.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "storage/embedded/replica.h"

namespace supervisorring {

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

}  // namespace supervisorring
