// Delivery: the dispatcher's work on one queue whose first row is due. It fires a timer, delivers
// messages, or lets a receipt go. docs/internals/messages.md has the steps and their invariants.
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

#include "supervision/timers/sender_cache.h"
#include "supervision/timers/server_access.h"

namespace supervisorring {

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

  Delivery(ServerAccess& access, SenderCache& senders, Term server, Term pid, DueQueue queue,
           Done done, std::function<bool()> is_abandoned)
      : access_(access),
        senders_(senders),
        server_(std::move(server)),
        pid_(std::move(pid)),
        rows_(std::move(queue.rows)),
        length_(queue.length),
        done_(std::move(done)),
        is_abandoned_(std::move(is_abandoned)) {}

  // `confirmed` is the start of a write that the server had committed before it listed the queue.
  void start(ProcessContext&, WallMs confirmed);

 private:
  using Step = void (Delivery::*)(ProcessContext&, const ServerAnswer&);
  ServerAccess::Then next(Step);
  void ask_own(ProcessContext&, const MessageRow& guard, std::vector<Term> operations, Step);
  void conclude(ProcessContext&, std::vector<Term> operations);
  void concluded(ProcessContext&, const ServerAnswer&);
  Term burial(ProcessContext&, const Term& callback, const Term& bytes, const Term& source) const;
  void log_burial(ProcessContext&, const Term& server) const;

  Term after_firing(ProcessContext&) const;
  void fired(ProcessContext&, const ServerAnswer&);
  void timer_buried(ProcessContext&, const ServerAnswer&);
  void postpone_timer(ProcessContext&);

  const Term& target() const { return rows_[0].queue[1]; }
  Term in_turn(ProcessContext&, std::size_t index) const;
  void target_activated(ProcessContext&, const ServerAnswer&);
  void confirmed(ProcessContext&, const ServerAnswer&);
  void deliver(ProcessContext&);
  void delivered(ProcessContext&);
  void bury_message(ProcessContext&, const ServerAnswer&);
  void message_buried(ProcessContext&, const ServerAnswer&);
  void acknowledge(ProcessContext&, const std::optional<ServerAnswer>& obstacle);

  void sender_checked(ProcessContext&, bool is_needed);

  ServerAccess& access_;
  SenderCache& senders_;
  const Term server_;
  Term pid_;
  std::vector<MessageRow> rows_;
  const std::size_t length_;
  const Done done_;
  const std::function<bool()> is_abandoned_;  // It then sends no further request.
  End end_ = End::changed;
  Term crash_;  // the reason of the last attempt

  WallMs confirmed_{};
  Term target_pid_;
  bool is_cached_pid_ = false;
  std::vector<ServerAnswer> answers_;  // by row
  std::size_t unanswered_ = 0, delivered_ = 0;
};

}  // namespace supervisorring
