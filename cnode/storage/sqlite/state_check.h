// StateCheck: reads all of `states.db` while it is in use, on a thread and connection of its own.
#pragma once

#include <atomic>
#include <chrono>
#include <future>
#include <string>

#include "storage/embedded/disk.h"

namespace supervisorring {

class StateCheck {
 public:
  explicit StateCheck(std::string path) : path_(std::move(path)) {}
  StateCheck(const StateCheck&) = delete;
  StateCheck& operator=(const StateCheck&) = delete;
  ~StateCheck() { is_cancelled_ = true; }

  // It behaves as store::Disk::verify() does.
  store::Soundness poll();

 private:
  store::Soundness run();

  const std::string path_;
  std::atomic<bool> is_cancelled_ = false;
  std::chrono::steady_clock::time_point next_at_;  // Only the thread uses it while that runs.
  std::future<store::Soundness> result_;           // It is destroyed first, and joins the thread.
};

}  // namespace supervisorring
