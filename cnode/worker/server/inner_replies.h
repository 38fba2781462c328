// InnerReplies: the replies that other servers remember for the inner calls of this one.
// erl/server/supervisorring_inner_replies.erl is the same on a BEAM.
//
// Once an outer call is acknowledged, no instance can run it again, so the entries of its inner
// calls can go. A call with an idempotency key is never acknowledged, and a fenced instance may
// still be running it. When its result is saved, only the replies go, and the entries stay to stop
// that instance. What is not released here expires.
#pragma once

#include <cstdint>
#include <unordered_map>
#include <utility>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

class InnerReplies {
 public:
  struct Ack {
    Term holder, message;
  };
  enum class Release : std::uint8_t { entries, replies };

  // Takes {Holder, InnerKey, KeepUntil, WasSentOnce}.
  void add(const Term& receipt);
  bool has(const Term& outer) const { return !receipts_.empty() && receipts_.contains(outer); }
  void release(const Term& outer, Release);
  std::vector<Ack> take_acks() { return std::exchange(acks_, {}); }

 private:
  struct Receipt {
    Term holder, key, keep_until;
    bool was_sent_once = false;
  };

  std::unordered_map<Term, std::vector<Receipt>> receipts_;  // by outer key
  std::vector<Ack> acks_;
};

}  // namespace supervisorring
