// Mailbox: what passes between the node's thread and the strand of a C++ child. Events go in,
// actions come out, and it knows whether a turn is scheduled.
//
// Invariants:
//   - Only the node's thread schedules a turn, and only that turn ends it. So while none is
//     scheduled, the node's thread may read all of the strand.
//   - An event counts against the limits until the end of the turn that handles it.
#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <optional>
#include <vector>

#include "worker/child/child_actions.h"
#include "worker/threads/small_mutex.h"

namespace supervisorring {

// A mailbox takes no more than this. A BEAM has no such bound, a program needs one.
inline constexpr std::size_t kMaxMailboxMessages = 1'000'000;
inline constexpr std::size_t kMaxMailboxBytes = 256 * 1024 * 1024;  // by approximate_size()
// No message counts for more, so that a large one leaves room for others.
inline constexpr std::size_t kMostMessageCost = kMaxMailboxBytes / 2;
inline constexpr int kEventsPerTurn = 256;  // then other strands have their turn

// About how many bytes a term holds. Looks at 64 of its parts only.
std::size_t approximate_size(const Term& term);

class Mailbox {
 public:
  // After `yes`, the caller has to schedule a turn, or to tell the node's thread of new actions.
  enum class [[nodiscard]] Wake : bool{no, yes};
  // Why events wait. sys:suspend/1 is only `asked` until the messages before it are handled.
  enum Block : std::uint8_t { congested = 1, suspended = 2, suspend_asked = 4, emitting = 8 };
  struct Queued {
    ChildEvent event;
    std::uint32_t size = 0;
  };
  // The events that the strand has taken out together, so that it need not lock for each.
  struct Batch {
    std::vector<Queued> events;
    std::size_t next = 0;
    std::list<Queued> postponed;  // They came up while a handler was suspended.
    std::size_t handled_bytes = 0;

    bool has_next() const { return next < events.size(); }
  };

  // ---- the node's thread ----
  Wake open();
  // Returns nullopt, and leaves the message as it was, if the mailbox is full.
  std::optional<Wake> offer(Term& message, WallMs deadline);
  Wake push(ChildEvent);
  Wake push_urgent(ChildEvent);
  void block(std::uint8_t blocks) { blocks_.fetch_or(blocks); }
  Wake unblock(std::uint8_t blocks);
  // No action is taken any more, and the next turn is the last.
  Wake close();
  // `room` is an empty vector to be filled next.
  std::vector<ChildAction> take_actions(std::vector<ChildAction> room = {});
  // Drops all events, and returns the messages among them. REQUIRES: the batch has been put back.
  std::vector<Term> take_messages();
  // Returns nullopt if a running turn holds some. The batch is null unless no turn is scheduled.
  std::optional<std::vector<Term>> messages(const Batch*);
  bool is_scheduled();
  bool is_quiet();
  // Counts the events whose handling has not begun.
  std::size_t length();

  // ---- any thread ----
  bool is_blocked(std::uint8_t blocks) const { return (blocks_.load() & blocks) != 0; }
  bool is_closed() const { return is_closed_.load(std::memory_order_acquire); }
  // Leaves the vector empty.
  Wake post(std::vector<ChildAction>& actions);

  // ---- the strand ----
  bool has_urgent() const { return has_urgent_.load(std::memory_order_acquire); }
  std::vector<ChildEvent> take_urgent();
  bool has_events();
  // Returns false if no event waits. REQUIRES: !batch.has_next()
  bool refill(Batch& batch);
  void put_back(Batch&);
  void set_begun(int count) {
    begun_.store(static_cast<std::uint16_t>(count), std::memory_order_relaxed);
  }
  // A resume or a handoff may have overtaken the request.
  void suspend_if_asked();
  // Neither sys:suspend/1 nor a slow peer may keep a stop from its turn.
  void push_stop(ChildEvent);

  // Which events would give the strand another turn.
  enum class Wants : std::uint8_t { nothing, urgent, any, its_batch };
  struct TurnEnd {
    bool is_closed = false, has_more = false;
    Wake for_actions = Wake::no;
  };
  // Unless it is closed or has more, another thread may have the strand as soon as this returns.
  TurnEnd end_turn(Wants, std::size_t handled_bytes, std::vector<ChildAction>& actions);
  void clear();

 private:
  // REQUIRES of these: the mutex is held.
  Wake schedule() { return Wake{!std::exchange(is_scheduled_, true)}; }
  Wake enqueue(Queued&&);
  Wake append(std::vector<ChildAction>& actions);

  std::atomic<bool> is_closed_{false}, has_urgent_{false};
  std::atomic<std::uint8_t> blocks_{0};
  bool is_scheduled_ = false;            // guarded by mutex_
  std::atomic<std::uint16_t> begun_{0};  // events of this turn
  SmallMutex mutex_;                     // guards the rest
  std::uint32_t count_ = 0;
  std::size_t bytes_ = 0;
  std::vector<Queued> events_;
  std::vector<ChildEvent> urgent_;
  std::vector<ChildAction> actions_;
};

}  // namespace supervisorring
