// FrozenCopy: reads the records of a replica as they were at one instant, while writes go on.
//
// It copies on write. A record that changes before it has been read is kept in a queue, and is
// among the next that are read. Of many side rows it keeps only those that change.
#pragma once

#include <optional>
#include <vector>

#include "storage/checkpoints/record_queue.h"

namespace supervisorring {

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
