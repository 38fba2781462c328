// RunningChild: which C++ child, and which of its callbacks, a thread is running.
//
// Each thread that runs children has one. It serves to name a callback that does not return, or in
// which the program faults. The thread also gets a stack for signal handlers, so that one can run
// after a stack overflow.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "worker/threads/small_mutex.h"

namespace supervisorring {

class ChildStrand;

class RunningChild {
 public:
  // Returns the calling thread's.
  static RunningChild& here() { return here_ != nullptr ? *here_ : make_here(); }
  // Returns null unless the calling thread is in a callback. A signal handler may call it.
  static const RunningChild* in_callback() {
    return here_ != nullptr && here_->callback() != nullptr ? here_ : nullptr;
  }
  // Visits those of all threads that are in a callback. Their strands stay alive meanwhile.
  static void visit(const std::function<void(const RunningChild&)>&);

  // It runs on a thread that calls exit() in a callback, before any static object is destroyed.
  using OnExit = void (*)(const RunningChild&);
  static void set_on_exit(OnExit on_exit) { on_exit_ = on_exit; }

  // The thread runs the strand while this lives.
  class Turn {
   public:
    explicit Turn(const ChildStrand& strand) { here().set_strand(&strand); }
    ~Turn() { here().set_strand(nullptr); }
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;
  };
  // The thread runs the user's code while this lives. `name` is a literal.
  class Callback {
   public:
    explicit Callback(const char* name) : running_(here()), outer_(running_.callback()) {
      running_.count_.store(running_.count() + 1, std::memory_order_relaxed);
      running_.callback_.store(name, std::memory_order_relaxed);
    }
    ~Callback() { running_.callback_.store(outer_, std::memory_order_relaxed); }
    Callback(const Callback&) = delete;
    Callback& operator=(const Callback&) = delete;

   private:
    RunningChild& running_;
    const char* const outer_;
  };

  RunningChild();
  ~RunningChild();
  RunningChild(const RunningChild&) = delete;
  RunningChild& operator=(const RunningChild&) = delete;

  const ChildStrand* strand() const { return strand_; }
  const char* callback() const { return callback_.load(std::memory_order_relaxed); }
  // Counts the callbacks that the thread has begun.
  std::uint64_t count() const { return count_.load(std::memory_order_relaxed); }

 private:
  static RunningChild& make_here();
  void set_strand(const ChildStrand* strand) {
    mutex_.lock();
    strand_ = strand;
    mutex_.unlock();
  }

  static thread_local constinit RunningChild* here_;
  static inline OnExit on_exit_ = nullptr;
  SmallMutex mutex_;  // other threads read `strand_` under it
  const ChildStrand* strand_ = nullptr;
  std::atomic<const char*> callback_{nullptr};
  std::atomic<std::uint64_t> count_{0};
  std::unique_ptr<char[]> signal_stack_;  // null: the thread had one already
};

}  // namespace supervisorring
