// Delivery: the dispatcher's work on one queue whose first row is due. It fires a timer, delivers
// messages, or lets receipts go. docs/internals/messages.md has the steps and their invariants.
//
// Every step is guarded, so a delivery may be abandoned, or run beside another one for its queue.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "supervision/timers/activation_guard.h"
#include "supervision/timers/sender_cache.h"
#include "supervision/timers/server_access.h"
#include "supervision/timers/suspects.h"

namespace supervisorring {

// Each receipt is a queue of its own, but those of one listing form one of these.
struct DueQueue {
  std::vector<MessageRow> rows;  // the first ones, and at least one
  std::size_t length = 0;
};

class Delivery : public std::enable_shared_from_this<Delivery> {
 public:
  enum class End : std::uint8_t {
    drained,  // The queue is empty, unless it has got new rows.
    changed,
    lost,  // The instance that has the queue does not answer.
  };
  using Done = std::function<void(ProcessContext&, End)>;
  struct Parts {
    ServerAccess& access;
    SenderCache& senders;
    Suspects& suspects;
    ActivationGuard& guard;
    const ClockHistory& history;
    // It gets the node of the dead letter's server, and the metadata of the telemetry event.
    std::function<void(ProcessContext&, const Term& node, const Term& details)> buried;
  };
  enum class Mandate : std::uint8_t {
    current,
    superseded,  // Another delivery may have begun, so this one starts no new attempt.
    abandoned,   // It sends no further request.
  };

  Delivery(const Parts& parts, Term server, Term pid, DueQueue queue,
           std::function<Mandate()> mandate, Done done)
      : parts_(parts),
        access_(parts.access),
        server_(std::move(server)),
        pid_(std::move(pid)),
        rows_(std::move(queue.rows)),
        length_(queue.length),
        mandate_(std::move(mandate)),
        done_(std::move(done)) {}

  // `confirmed` is the start of a write that the server had committed before it listed the queue.
  void start(ProcessContext&, WallMs confirmed);

 private:
  using Step = void (Delivery::*)(ProcessContext&, const ServerAnswer&);
  ServerAccess::Then next(Step);
  bool is_current() const { return mandate_() == Mandate::current; }
  bool is_abandoned() const { return mandate_() == Mandate::abandoned; }
  enum class Party : std::uint8_t { own, target };
  // The request must run no handler, since it may be sent again.
  void ask(ProcessContext&, Party, const Term& request, Step, int activations = 0);
  void ask_own(ProcessContext&, const MessageRow& guard, std::vector<Term> operations, Step);
  void conclude(ProcessContext&, std::vector<Term> operations);
  void concluded(ProcessContext&, const ServerAnswer&);
  Term burial(ProcessContext&, const Term& callback, const Term& bytes, const Term& source,
              const RetryPolicy&);
  void report_burial(ProcessContext&, const Term& server) const;

  bool is_timer() const { return kind_of_queue(rows_[0].queue) == RowKind::timer; }
  void try_suspect(ProcessContext&, std::int64_t marks);
  void mark(ProcessContext&, std::int64_t marks);
  void end_turn(ProcessContext&);

  Term after_firing(ProcessContext&) const;
  void fire(ProcessContext&);
  void bury_timer(ProcessContext&, const Term& operation);
  void fired(ProcessContext&, const ServerAnswer&);
  void timer_buried(ProcessContext&, const ServerAnswer&);
  void postpone_timer(ProcessContext&, const ServerAnswer& obstacle);

  const Term& target() const { return rows_[0].queue[1]; }
  Term in_turn(ProcessContext&, std::size_t index) const;
  void target_activated(ProcessContext&, const ServerAnswer&);
  void confirmed(ProcessContext&, const ServerAnswer&);
  void deliver(ProcessContext&);
  void delivered(ProcessContext&);
  void bury_message(ProcessContext&, const ServerAnswer&);
  void message_buried(ProcessContext&, const ServerAnswer&);
  void acknowledge(ProcessContext&, const std::optional<ServerAnswer>& obstacle);
  Term postponement(ProcessContext&, const ServerAnswer& obstacle) const;

  void report_failure(ProcessContext&, const Term& reason, std::chrono::milliseconds pause) const;

  void check_receipts(ProcessContext&);
  void sender_checked(std::size_t index, ProcessContext&, bool is_needed);
  void add_receipt_change(ProcessContext&, Term operation);

  const Parts& parts_;
  ServerAccess& access_;
  const Term server_;
  Term pid_;
  std::vector<MessageRow> rows_;
  const std::size_t length_;
  const std::function<Mandate()> mandate_;
  const Done done_;
  End end_ = End::changed;
  Term crash_;  // the reason of the last attempt
  DeadBody dead_;
  std::vector<MessageRow> marked_;  // `rows_` as they are saved during the attempt of a suspect
  Suspects::Turn turn_ = Suspects::Turn::none;

  std::vector<Term> receipt_changes_;

  WallMs confirmed_{};
  Term target_pid_;  // the instance that runs the handler
  bool is_cached_pid_ = false;
  std::vector<ServerAnswer> answers_;  // by row
  std::size_t unanswered_ = 0, delivered_ = 0;
};

}  // namespace supervisorring
