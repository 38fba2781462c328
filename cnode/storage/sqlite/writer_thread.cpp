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

void WriterThread::post(SharedFunction<void()> job, Duration delay) {
  {
    const std::lock_guard lock(mutex_);
    if (ends_) return;
    jobs_.push_back({std::move(job), delay});
    ++posted_;
  }
  wake_.notify_one();
}

void WriterThread::set_alarm(std::chrono::steady_clock::time_point at, SharedFunction<void()> job) {
  alarm_at_ = at;
  alarm_ = std::move(job);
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
  const auto has_work = [this] { return ends_ || !jobs_.empty(); };
  for (;;) {
    if (alarm_ && !ends_ && alarm_at_ <= std::chrono::steady_clock::now()) {
      lock.unlock();
      std::exchange(alarm_, nullptr)();
      lock.lock();
    }
    if (!alarm_) wake_.wait(lock, has_work);
    else if (!wake_.wait_until(lock, alarm_at_, has_work)) continue;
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
