#include "supervision/timers/receipt_check.h"

#include "supervision/timers/row_times.h"
#include "worker/server/wall_time.h"

namespace supervisorring {

void ReceiptCheck::start(ProcessContext& context, WallMs /*confirmed*/) {
  for (const MessageRow& row : rows_) {
    if (const auto correction = correction_of(context, row)) {
      add_change(context, *correction);
      continue;
    }
    const ReceiptKey key = row.queue.receipt();
    parts_.senders.check(
        context, {key.sender, server_, key.origin, ReceiptBody::from(row.body).counter},
        [this, alive = shared_from_this(), &row](ProcessContext& own, bool is_needed) {
          sender_checked(own, row, is_needed);
        });
  }
}

void ReceiptCheck::sender_checked(ProcessContext& context, const MessageRow& row, bool is_needed) {
  auto receipt = ReceiptBody::from(row.body);
  if (!is_needed && receipt.is_released) return add_change(context, table::erase(row));
  receipt.is_released = !is_needed;
  const WallMs due = wall_ms(context) + (is_needed ? kReceiptIsKept : kReleasedReceiptIsKept);
  add_change(context, table::Set{row.queue, due, receipt.term()});
}

// If a new message has renewed one of the receipts, the next listing has the others again.
void ReceiptCheck::add_change(ProcessContext& context, TableOperation operation) {
  changes_.push_back(std::move(operation));
  if (changes_.size() < rows_.size()) return;
  table::HasAll guard;
  for (const MessageRow& row : rows_) guard.rows.push_back(table::ref(row));
  ask_own(context, guard, std::move(changes_), next(&ReceiptCheck::concluded));
}

}  // namespace supervisorring
