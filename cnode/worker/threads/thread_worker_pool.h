// ThreadWorkerPool: a StrandPool on threads.
//
// Its threads take turns of all strands, first come first served. A strand that wants its own
// thread gets one. Other threads stand in for those that are blocked in a callback, within some
// milliseconds. For those that compute, one stands in when no turn has begun for kPatience.
//
// A strand whose turns are short runs on the node's own thread instead, if the driver asks for that
// by keep_quick() (program/runtime/baton.h).
#pragma once

#include <chrono>
#include <deque>
#include <memory>
#include <thread>
#include <vector>

#include "worker/threads/strand_pool.h"
#include "worker/threads/thread_crew.h"
#include "worker/threads/thread_probe.h"

namespace supervisorring {

inline constexpr std::chrono::milliseconds kPatience{100};  // then another thread stands in
inline constexpr unsigned kMaxStandIns = 1'024;
// Strands handed over together. The threads begin while the node schedules more
inline constexpr std::size_t kHandedOver = 32;

class ThreadWorkerPool : public StrandPool {
 public:
  // REQUIRES: threads >= 1
  ThreadWorkerPool(unsigned threads, std::function<void()> wake, ThreadProbe probe = {});
  ~ThreadWorkerPool() override;  // shut_down(1 s)

  void schedule(std::shared_ptr<Strand> strand) override;

  // ---- quick strands, on the node's thread --------------------------------------------------
  // From here on the driver runs quick strands, and calls hand_over() after each step of the node.
  void keep_quick() { keeps_quick_ = true; }
  // Gives the threads what was scheduled for them.
  void hand_over();
  // The quick strand that has waited longest, or null.
  std::shared_ptr<Strand> take_quick();
  // One turn; returns when it ended. By then the caller may not be the node's thread any more, so
  // this touches nothing that belongs to it.
  std::chrono::steady_clock::time_point run_quick(std::shared_ptr<Strand> strand,
                                                  std::chrono::steady_clock::time_point now);
  void give_up_quick();  // the threads get the rest

  // No strand gets another turn. False: after `grace` code of a child still runs; its thread is
  // left behind, and the program has to end by std::_Exit. A later call returns the same.
  bool shut_down(std::chrono::milliseconds grace);
  unsigned running_threads() const;

 private:
  struct Seat;
  struct Queue;
  struct Shared;
  static void work(const std::shared_ptr<Shared>& shared, const std::shared_ptr<Queue>& queue);
  void start_thread(const std::shared_ptr<Queue>& queue);
  void look_out();
  unsigned count_blocked(Queue&, std::unique_lock<std::mutex>&) const;

  std::shared_ptr<Shared> shared_;
  const unsigned threads_;
  std::shared_ptr<Queue> common_;
  ThreadCrew crew_;
  std::thread lookout_;  // starts those that stand in
  bool keeps_quick_ = false;
  std::deque<std::shared_ptr<Strand>> quick_;  // this and the next: the node's thread only
  std::vector<std::shared_ptr<Strand>> scheduled_;
};

}  // namespace supervisorring
