// OpenAnswers: the futures that a program waits for while its node asks.
//
// open() gives a number; fulfil() answers it, once. close() answers all that are open, and every
// later one at once: nobody waits for a node that has ended.
#pragma once

#include <future>
#include <mutex>
#include <unordered_map>

#include "supervisorring/gen_server.h"

namespace supervisorring {

class OpenAnswers {
 public:
  std::future<Answer> open(std::uint64_t& number) {
    std::lock_guard lock(mutex_);
    number = ++last_;
    std::promise<Answer> promise;
    std::future<Answer> future = promise.get_future();
    if (closed_) promise.set_value(ended());
    else open_.emplace(number, std::move(promise));
    return future;
  }
  void fulfil(std::uint64_t number, Answer answer) {
    std::lock_guard lock(mutex_);
    const auto found = open_.find(number);
    if (found == open_.end()) return;
    found->second.set_value(std::move(answer));
    open_.erase(found);
  }
  void close() {
    std::lock_guard lock(mutex_);
    closed_ = true;
    for (auto& [number, promise] : open_) promise.set_value(ended());
    open_.clear();
  }

 private:
  static Answer ended() { return {false, atom("noconnection")}; }

  std::mutex mutex_;
  std::unordered_map<std::uint64_t, std::promise<Answer>> open_;
  std::uint64_t last_ = 0;
  bool closed_ = false;
};

}  // namespace supervisorring
