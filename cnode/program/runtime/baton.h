// Baton: says which thread is the node's, so that it can run the code of children itself.
//
// run() runs the node's loop on one thread. Around a child's code the loop calls lend() and
// reclaim(). When that code takes longer than kPatience, another thread goes on with the loop, and
// reclaim() tells the first one to leave it.
//
// It pays: when children run on other threads only, half as many calls a second are answered with
// 256 of them under way, and a fifth or less with 16.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>

#include "worker/threads/thread_crew.h"

namespace supervisorring {

class Baton {
 public:
  // Legacy members wait 100 ms for an ack of the ring, so the loop must not stand still for long.
  static constexpr std::chrono::milliseconds kPatience{5};
  enum class Loop { done, lost };  // lost: reclaim() said so
  using Ticket = std::uint64_t;

  Baton();
  ~Baton();
  Baton(const Baton&) = delete;

  // Runs `loop` until it answers `done`, on one thread at a time. Each sees what the last one did.
  void run(std::function<Loop()> loop);
  // After run(). False: a child's code has not returned within `grace` to a thread that lost the
  // baton.
  bool wait_for_lost(std::chrono::milliseconds grace);

  // ---- the holder ---------------------------------------------------------------------------
  Ticket lend() {
    const Ticket ticket = turns_->count.load(std::memory_order_relaxed) + 1;
    turns_->count.store(ticket, std::memory_order_seq_cst);
    if (turns_->relief_sleeps.load(std::memory_order_seq_cst)) wake_relief();
    return ticket;
  }
  // False once another thread has taken the loop over.
  bool is_lent(Ticket ticket) const { return turns_->count.load() == ticket; }
  // False: another thread runs the loop, and this one may touch nothing of it any more.
  [[nodiscard]] bool reclaim(Ticket ticket) {
    return turns_->count.compare_exchange_strong(ticket, ticket + 1, std::memory_order_acq_rel);
  }

 private:
  // Odd while the holder is lent. Kept alive by the threads.
  struct Turns {
    alignas(64) std::atomic<std::uint64_t> count{0};
    std::atomic<bool> relief_sleeps{false};
  };
  struct Crew;
  static void hold(const std::shared_ptr<Crew>& crew);
  static void relieve(const std::shared_ptr<Crew>& crew,
                      const std::shared_ptr<ThreadCrew>& threads);
  void wake_relief();

  std::shared_ptr<Turns> turns_;
  std::shared_ptr<Crew> crew_;
  std::shared_ptr<ThreadCrew> threads_;
};

}  // namespace supervisorring
