#include "storage/sqlite/writer_thread.h"

#include <utility>

namespace supervisorring {

void WriterThread::start() {
  thread_ = std::thread([this] { run(); });
}

WriterThread::~WriterThread() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void WriterThread::post(std::function<void()> job, Duration delay) {
  {
    const std::lock_guard lock(mutex_);
    if (ends_) return;
    jobs_.push_back({std::move(job), delay});
    ++posted_;
  }
  wake_.notify_one();
}

void WriterThread::flush() {
  constexpr std::chrono::seconds kLongestFlush{30};
  std::unique_lock lock(mutex_);
  awaited_ = posted_;
  wake_.notify_one();
  progress_.wait_for(lock, kLongestFlush, [this] { return done_ >= awaited_; });
}

void WriterThread::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    wake_.wait(lock, [this] { return ends_ || !jobs_.empty(); });
    if (jobs_.empty()) return;
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    if (job.delay > Duration::zero())
      wake_.wait_for(lock, job.delay, [this] { return ends_ || done_ < awaited_; });
    lock.unlock();
    std::exchange(job.run, nullptr)();
    lock.lock();
    ++done_;
    progress_.notify_all();
  }
}

}  // namespace supervisorring
