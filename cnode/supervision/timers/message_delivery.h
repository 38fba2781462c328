// MessageDelivery: offers a batch of one sender's messages to their target, in their order. Then it
// erases those that have been handled, and postpones or buries the first one that has not.
//
// It is in one of these states, and waits there for one answer. Each has a section in the source.
//
//   activating     for the target's instance, unless its pid is cached
//   confirming     for a write at the sender, with the guard `has`, unless one is recent enough.
//                  A suspect (suspects.h) first waits for its turn, and this write marks it.
//   queued         for room in the target's window (target_windows.h). Then it confirms again.
//   sending        for the answers to the whole batch, which runs under the guard `next`
//   reactivating   for a target that was passivated meanwhile, up to three times. Then it sends.
//   burying        after the last crash: for another confirmation, and then for the dead letter
//   acknowledging  for the write that erases or postpones. An obstacle leads here from any state.
//
// Besides the invariants of delivery.h, the target has saved the first `delivered_` rows, and only
// those are erased. The row after them is the only one that is postponed or buried.
//
// A release with a wrong message sends many, and each would hold up its queue for all its attempts.
// So behind a dead letter, one that no handler takes is buried at once if it has waited as long.
//
// A transfer between busy servers takes two writes. An unavailable target is tried again at least
// every 30 s. A message that has arrived can be listed as pending for another half second.
#pragma once

#include "supervision/timers/handler_delivery.h"

namespace supervisorring {

class MessageDelivery final : public HandlerDelivery {
 public:
  using HandlerDelivery::HandlerDelivery;

  void start(ProcessContext&, WallMs confirmed) override;

 private:
  void attempt(ProcessContext&) override;
  void bury_suspect(ProcessContext& context) override { enter_burying(context); }
  void missed_turn(ProcessContext&) override;
  std::string subject() const override { return "a message to " + server_text(target()); }

  const Term& target() const { return rows_.front().queue.target(); }
  table::Next in_turn(ProcessContext&, std::size_t index) const;

  void enter_activating(ProcessContext&);
  void activated(ProcessContext&, const ServerAnswer&);
  void enter_confirming(ProcessContext&, Duration confirmation_lasts);
  void got_room(ProcessContext&);
  void enter_sending(ProcessContext&);
  void batch_answered(ProcessContext&);
  void report_lateness(ProcessContext&, std::size_t first) const;
  void leave_sending(ProcessContext&);
  bool is_last_attempt(ProcessContext&, const Term& reason) const;
  void reactivated(ProcessContext&, const ServerAnswer&);
  void enter_burying(ProcessContext&);
  void burial_confirmed(ProcessContext&, const ServerAnswer&);
  void buried(ProcessContext&, const ServerAnswer&);
  void enter_acknowledging(ProcessContext&, const std::optional<ServerAnswer>& obstacle);
  table::Update postponement(ProcessContext&, const ServerAnswer& obstacle) const;

  std::size_t delivered_ = 0;
  bool is_cached_pid_ = false;  // `target_pid_` may be stale, which is worth one more activation.
  int reactivations_ = 0;
  // These three belong to the state `sending`.
  TargetWindows::Batch batch_;
  std::vector<ServerAnswer> answers_;  // by row
  std::size_t unanswered_ = 0;
};

}  // namespace supervisorring
