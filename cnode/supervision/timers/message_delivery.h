// MessageDelivery: offers a batch of one sender's messages to their target, in their order. Then it
// erases those that have been handled, and postpones or buries the first one that has not.
//
// The messages are confirmed by `has` at the sender, run under `next` at the target, and are erased
// at the sender under `delivered`. So a transfer between busy servers takes two writes. If the
// target has been passivated meanwhile, it is activated up to three more times before the messages
// wait.
//
// An unavailable target is tried again at least every 30 s. A message that has arrived can be
// listed as pending for another half second, until its erasure is written.
#pragma once

#include "supervision/timers/handler_delivery.h"

namespace supervisorring {

class MessageDelivery final : public HandlerDelivery {
 public:
  using HandlerDelivery::HandlerDelivery;

  void start(ProcessContext&, WallMs confirmed) override;

 private:
  void attempt(ProcessContext&) override;
  void bury_suspect(ProcessContext& context) override { begin_burial(context); }
  void missed_turn(ProcessContext&) override;
  std::string subject() const override { return "a message to " + server_text(target()); }

  const Term& target() const { return rows_.front().queue.target(); }
  table::Next in_turn(ProcessContext&, std::size_t index) const;
  void target_activated(ProcessContext&, const ServerAnswer&);
  void offer(ProcessContext&, Duration confirmation_lasts);
  void got_room(ProcessContext&);
  void send_batch(ProcessContext&);
  void batch_answered(ProcessContext&);
  void target_reactivated(ProcessContext&, const ServerAnswer&);
  void delivered(ProcessContext&);
  void begin_burial(ProcessContext&);
  void bury_message(ProcessContext&, const ServerAnswer&);
  void message_buried(ProcessContext&, const ServerAnswer&);
  void acknowledge(ProcessContext&, const std::optional<ServerAnswer>& obstacle);
  table::Update postponement(ProcessContext&, const ServerAnswer& obstacle) const;

  bool is_cached_pid_ = false;
  int reactivations_ = 0;
  TargetWindows::Batch batch_;
  std::vector<ServerAnswer> answers_;  // by row
  std::size_t unanswered_ = 0, delivered_ = 0;
};

}  // namespace supervisorring
