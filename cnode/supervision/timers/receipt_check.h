// ReceiptCheck: asks the senders of a server's due receipts whether they still have the messages,
// and renews, releases or erases all of them in one write.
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
