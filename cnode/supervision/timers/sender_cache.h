// SenderCache: tells whether a sender still has a message that a receipt covers.
//
// A server that exchanges messages with many others has a receipt for each, and each has one for
// it. Reading its record for every check would take quadratic time, so the checks share a read.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

#include "otp/util/ordered_table.h"
#include "otp/util/shared_function.h"
#include "supervision/timers/server_access.h"

namespace supervisorring {

class SenderCache {
 public:
  // It gives the sender's messages, and no other rows.
  using Read = SharedFunction<void(ProcessContext&, const Term& sender, ServerAccess::Rows)>;
  explicit SenderCache(Read read) : read_(std::move(read)) {}

  struct Receipt {
    Term sender, target, origin;
    std::int64_t counter = 0;
  };
  using Then = SharedFunction<void(ProcessContext&, bool is_needed)>;
  // The answer comes from a read that began at most kMaxAge ago. If that has failed, the receipt is
  // needed. REQUIRES: all checks are made in one process.
  void check(ProcessContext&, const Receipt&, const Then&);
  static constexpr Duration kMaxAge = std::chrono::seconds(15);

  void expire(Instant now);
  void clear() { expire(Instant::max()); }

 private:
  struct Reading;

  const Read read_;
  OrderedTable<Term, std::shared_ptr<Reading>> readings_;  // by sender, the oldest first
};

}  // namespace supervisorring
