#include "worker/server/inner_replies.h"

#include "worker/server/server_protocol.h"

namespace supervisorring {

// The receipts of calls that were repeated or have timed out would add up.
void InnerReplies::add(const Term& receipt) {
  if (!receipt.is_tuple(4) || !server::is_inner(receipt[1])) return;
  if (receipts_.size() >= server::kMaxOpenCalls) receipts_.clear();
  receipts_[receipt[1][1]].push_back(receipt);
}

void InnerReplies::release(const Term& outer, Release what) {
  if (!has(outer)) return;
  const auto taken = receipts_.extract(outer);
  for (const Term& receipt : taken.mapped()) {
    const bool is_over = what == Release::entries && receipt[3].is_atom("true");
    const Term key = is_over ? receipt[1] : tuple(atom("$reply"), receipt[1], receipt[2]);
    acks_.push_back({receipt[0], tuple(atom("$forget"), key)});
  }
}

}  // namespace supervisorring
