// ReceiptCheck: asks the senders of a server's due receipts whether they still have the messages,
// and renews, releases or erases all of them in one write.
//
// A receipt is released after 75 s if its sender has no such message, and is erased after another
// check two minutes later. A member's checks of one sender share a read for 15 s (sender_cache.h).
// Each step waits for the next multiple of 15 s and the scan after it, so a server is activated for
// its receipts in batches, which share their writes.
#pragma once

#include "supervision/timers/delivery.h"

namespace supervisorring {

class ReceiptCheck final : public Delivery {
 public:
  using Delivery::Delivery;

  void start(ProcessContext&, WallMs confirmed) override;

 private:
  void sender_checked(ProcessContext&, const MessageRow&, bool is_needed);
  void add_change(ProcessContext&, TableOperation operation);

  std::vector<TableOperation> changes_;
};

}  // namespace supervisorring
