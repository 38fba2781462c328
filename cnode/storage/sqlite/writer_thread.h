// WriterThread: runs the jobs that write one file, one at a time and in their order.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <thread>

#include "otp/util/shared_function.h"
#include "supervisorring/time.h"

namespace supervisorring {

class WriterThread {
 public:
  WriterThread() = default;
  WriterThread(const WriterThread&) = delete;
  WriterThread& operator=(const WriterThread&) = delete;
  // Runs the jobs that wait, without their delays. It drops any that they post.
  ~WriterThread();

  void start();
  // The delay begins when the job before has ended. Any thread may call it.
  void post(SharedFunction<void()> job, Duration delay = {});
  // Runs the job at that time, or between the next two others. It replaces an alarm that has not
  // run, and the destructor drops it. Only a job may call it once the thread has started.
  void set_alarm(std::chrono::steady_clock::time_point at, SharedFunction<void()> job);
  // Skips the delays of the jobs so far, and returns when they have run, or after 30 s.
  void flush();

 private:
  struct Job {
    SharedFunction<void()> run;
    Duration delay;
  };
  void run();

  std::mutex mutex_;  // It guards the jobs, the counts and `ends_`.
  std::deque<Job> jobs_;
  std::uint64_t posted_ = 0, awaited_ = 0, done_ = 0;
  bool ends_ = false;
  std::condition_variable wake_, progress_;
  SharedFunction<void()> alarm_;
  std::chrono::steady_clock::time_point alarm_at_;
  std::thread thread_;
};

}  // namespace supervisorring
