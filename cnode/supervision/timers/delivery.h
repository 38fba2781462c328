// Delivery: the dispatcher's work on one queue whose first row is due. It is the base of
// TimerFiring, MessageDelivery and ReceiptCheck.
//
// Every step is guarded, so a delivery may be abandoned, or run beside another one for its queue.
// worker/server/table_request.h defines the guards.
//
// Invariants:
//   1. A message leaves its sender's table only when its target has saved the receipt.
//   2. A delivery expires a minute after the start of a write that found the message at its sender.
//      So a fenced sender delivers nothing.
//   3. A receipt stays while the store has a message that it covers, and until all deliveries of
//      that message have expired.
//   4. A timer's row is erased or moved by the write that has its effect.
//   5. Nothing is delivered during a restore. A message could otherwise create its target, which
//      the restore would then skip.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "otp/util/ordered_table.h"
#include "otp/util/shared_function.h"
#include "supervision/timers/activation_guard.h"
#include "supervision/timers/sender_cache.h"
#include "supervision/timers/server_access.h"
#include "supervision/timers/suspects.h"
#include "supervision/timers/target_windows.h"

namespace supervisorring {

class Delivery : public std::enable_shared_from_this<Delivery> {
 public:
  enum class End : std::uint8_t {
    drained,  // The queue is empty, unless it has got new rows.
    changed,
    lost,  // The instance that has the queue does not answer.
  };
  using Done = SharedFunction<void(ProcessContext&, End)>;
  struct Parts {
    ServerAccess& access;
    TargetWindows& windows;
    SenderCache& senders;
    Suspects& suspects;
    ActivationGuard& guard;
    const ClockHistory& history;
    // When a queue of messages has last had a dead letter, by {Sender, Target}, the oldest first.
    OrderedTable<Term, WallMs>& burials;
    // It gets the node of the dead letter's server, and the metadata of the telemetry event.
    SharedFunction<void(ProcessContext&, const Term& node, const Term& details)> buried;
  };
  enum class Mandate : std::uint8_t {
    current,
    superseded,  // Another delivery may have begun, so this one starts no new attempt.
    abandoned,   // It sends no further request.
  };

  Delivery(const Parts& parts, Term server, Term pid, DueQueue queue,
           SharedFunction<Mandate()> mandate, Done done)
      : parts_(parts),
        access_(parts.access),
        server_(std::move(server)),
        pid_(std::move(pid)),
        rows_(std::move(queue.rows)),
        length_(queue.length),
        mandate_(std::move(mandate)),
        done_(std::move(done)) {}
  virtual ~Delivery() = default;
  Delivery(const Delivery&) = delete;
  Delivery& operator=(const Delivery&) = delete;

  // `confirmed` is the start of a write that the server had committed before it listed the queue.
  // This class only parks the row, which is for a dead letter that has become due.
  virtual void start(ProcessContext&, WallMs confirmed);

 protected:
  // Under `max_active` or a short idle time, a server can be passivated again before a request has
  // reached it.
  static constexpr int kMaxReactivations = 3;

  // Returns a continuation that keeps this delivery alive, and takes the step unless it has been
  // abandoned.
  template <class Self>
  ServerAccess::Then next(void (Self::*step)(ProcessContext&, const ServerAnswer&)) {
    return
        [this, step, alive = shared_from_this()](ProcessContext& own, const ServerAnswer& answer) {
          if (is_abandoned()) end_turn(own);
          else (static_cast<Self*>(this)->*step)(own, answer);
        };
  }
  bool is_current() const { return mandate_() == Mandate::current; }
  bool is_abandoned() const { return mandate_() == Mandate::abandoned; }

  struct Party {
    Term server;
    Term* pid;  // It is a field of this delivery, and follows the server.
    std::optional<WallMs> as_of = {};
  };
  // The request must run no handler, since it may be sent again.
  void ask(ProcessContext&, const Party&, const TableChange& request, const ServerAccess::Then&,
           int activations = 0);
  void ask_own(ProcessContext&, const TableGuard& guard, std::vector<TableOperation> operations,
               const ServerAccess::Then&);
  void conclude(ProcessContext&, std::vector<TableOperation> operations);
  void concluded(ProcessContext&, const ServerAnswer&);
  virtual void end_turn(ProcessContext&) {}
  // Returns the operation that puts the row off, if only a step of the clock has made it due.
  std::optional<table::Update> correction_of(ProcessContext&, const MessageRow&) const;

  const Parts& parts_;
  ServerAccess& access_;
  const Term server_;
  Term pid_;
  std::vector<MessageRow> rows_;
  const std::size_t length_;
  End end_ = End::changed;

 private:
  const SharedFunction<Mandate()> mandate_;
  const Done done_;
};

}  // namespace supervisorring
