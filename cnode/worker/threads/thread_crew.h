// ThreadCrew: threads that are joined when they end, and left behind when a child's code holds
// them.
//
// A detached thread may still run the ends of its thread-local data while the program ends; join()
// waits for those, too. Any thread may call any function.
#pragma once

#include <chrono>
#include <functional>
#include <memory>

namespace supervisorring {

class ThreadCrew {
 public:
  ThreadCrew();
  ~ThreadCrew();  // what has not ended is left behind
  ThreadCrew(const ThreadCrew&) = delete;

  // Runs `what` on a new thread. `what` has to hold all that it refers to.
  void start(std::function<void()> what);
  unsigned running() const;
  // Waits until all have ended. False: after `grace`, some have not.
  bool join(std::chrono::milliseconds grace);

 private:
  struct Shared;  // kept alive by the threads
  std::shared_ptr<Shared> shared_;
};

}  // namespace supervisorring
