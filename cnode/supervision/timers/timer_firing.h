// TimerFiring: fires one timer, and then erases it, sets it again or buries it.
//
// The handler runs under the guard `has`, in the step that erases the timer or sets its next
// period. A periodic timer keeps its phase by the clock, so one period after a step of the ring's
// time can be shorter.
#pragma once

#include "supervision/timers/handler_delivery.h"

namespace supervisorring {

class TimerFiring final : public HandlerDelivery {
 public:
  using HandlerDelivery::HandlerDelivery;

  void start(ProcessContext&, WallMs confirmed) override;

 private:
  void attempt(ProcessContext&) override;
  void bury_suspect(ProcessContext&) override;
  void missed_turn(ProcessContext& context) override { concluded(context, {}); }
  std::string subject() const override { return "a timer of " + server_text(server_); }

  const MessageRow& row() const { return rows_.front(); }
  TableOperation after_firing(ProcessContext&) const;
  void fired(ProcessContext&, const ServerAnswer&);
  void bury_timer(ProcessContext&, const TableOperation& operation);
  void timer_buried(ProcessContext&, const ServerAnswer&);
  void postpone_timer(ProcessContext&, const ServerAnswer& obstacle);
};

}  // namespace supervisorring
