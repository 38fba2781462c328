// FrozenCopy: reads the records of a replica as they were at one instant, while writes go on.
//
// It copies on write. A record that changes before it has been read is kept in memory, and is among
// the next that are read. So the memory depends on the writes between two pages.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "storage/embedded/replica.h"

namespace supervisorring {

class FrozenCopy {
 public:
  explicit FrozenCopy(const store::Replica& replica)
      : writer_(replica.next_dot().writer), last_(replica.header().history.last()) {}

  // Call it with each record of the replica that is about to change.
  void keep(store::Replica&, const store::Record&);
  // Returns more loaded records, in no order, and perhaps none.
  Result<std::vector<store::Record>> next_page(store::Replica&);
  bool is_read() const { return !next_ && kept_.empty(); }

 private:
  bool is_original(const store::Record&) const;

  const store::Writer writer_;
  const store::Position last_;
  std::optional<store::Key> next_ = store::Key{};
  std::map<store::Key, store::Record> kept_;
  std::size_t kept_bytes_ = 0;
  bool has_overflowed_ = false;
};

}  // namespace supervisorring
