#include "program/files/file_writer.h"

namespace supervisorring {

FileWriter::FileWriter(DataDirectory& files, std::function<void(Done)> done)
    : files_(files), done_(std::move(done)), thread_([this] { run(); }) {}

FileWriter::~FileWriter() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

void FileWriter::add(Job job) {
  {
    const std::lock_guard lock(mutex_);
    jobs_.remove_if([&](const Job& waiting) { return waiting.name == job.name; });
    jobs_.push_back(std::move(job));
  }
  wake_.notify_one();
}

void FileWriter::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    wake_.wait(lock, [this] { return ends_ || !jobs_.empty(); });
    if (jobs_.empty()) return;
    const Job job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    done_(carry_out(job));
    lock.lock();
  }
}

FileWriter::Done FileWriter::carry_out(const Job& job) {
  if (!job.content) return {job.name, true, files_.remove(job.name), false};
  const auto same = files_.look_again();
  return {job.name, false,
          same ? files_.write(job.name, *job.content) : std::optional(Error{same.error()}),
          same && !*same, *job.content};
}

}  // namespace supervisorring
