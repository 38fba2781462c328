#include "worker/server/inner_replies.h"

#include "worker/server/server_protocol.h"

namespace supervisorring {

// The receipts of calls that were repeated or have timed out would add up.
void InnerReplies::add(const Term& receipt) {
  if (!receipt.is_tuple(4)) return;
  const Receipt parsed{receipt[0], receipt[1], receipt[2], receipt[3].is_atom("true")};
  if (!server::is_inner(parsed.key)) return;

  if (receipts_.size() >= server::kMaxOpenCalls) receipts_.clear();
  receipts_[server::outer_key(parsed.key)].push_back(parsed);
}

void InnerReplies::release(const Term& outer, Release what) {
  if (!has(outer)) return;
  const auto taken = receipts_.extract(outer);
  for (const Receipt& receipt : taken.mapped()) {
    const bool is_over = what == Release::entries && receipt.was_sent_once;
    const Term key = is_over ? receipt.key : tuple(atom("$reply"), receipt.key, receipt.keep_until);
    acks_.push_back({receipt.holder, tuple(atom("$forget"), key)});
  }
}

}  // namespace supervisorring
