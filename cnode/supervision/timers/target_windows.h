// TargetWindows: how many saved messages this member may have in the queue of each instance.
//
// Calls wait in the same queue. So a window holds what the instance answers in one to two
// seconds, and further deliveries wait here, in their order.
//
// Invariant: a delivery waits only while its target has a batch open, whose end lets it go on.
//
// Suspects can exceed a window by one batch, and by those that have a turn. Up to 256 deliveries
// wait for room, and further ones are postponed at their senders.
#pragma once

#include <cstddef>
#include <list>
#include <unordered_map>

#include "otp/node/process.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

class TargetWindows {
 public:
  // The least window lets messages share their writes on a slow disk.
  static constexpr std::size_t kLeast = 4, kFirst = 16, kMost = 256;
  using Waiter = SharedFunction<void(ProcessContext&)>;
  struct Batch {
    Term target;
    std::size_t messages = 0;
    std::size_t queued = 0;  // So many were open once it had been sent.
    Instant sent_at;
  };

  std::size_t room(const Term& target) const;
  // Tells whether so much is open or waits that further messages should stay with their senders.
  bool is_overloaded(const Term& target) const;

  // REQUIRES: the target has no room.
  void wait(const Term& target, Waiter waiter) {
    windows_.at(target).waiting.push_back(std::move(waiter));
  }
  Batch open(const Term& target, std::size_t messages, Instant now);
  void close(const Batch&, Instant now);
  // Returns an empty function unless a delivery waits and there is room for it.
  Waiter take_waiter(const Term& target);
  void forget_idle(Instant now);

 private:
  struct Window {
    std::size_t size = kFirst, open = 0;
    Duration quickest = Duration::max();
    Instant used_at;
    std::list<Waiter> waiting;
  };

  std::unordered_map<Term, Window> windows_;  // by pid
};

}  // namespace supervisorring
