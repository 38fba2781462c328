#include "program/net/handshake_thread.h"

#include <boost/asio/post.hpp>

#include <utility>

namespace supervisorring {

void HandshakeThread::compute(const std::string& host, std::function<void()> work) {
  std::function<void()> dropped;
  {
    const std::lock_guard lock(mutex_);
    auto& of_host = waiting_[host];
    of_host.push_back(std::move(work));
    if (of_host.size() > kMostWaiting) {
      dropped = std::move(of_host.front());
      of_host.pop_front();
    }
  }
  if (!dropped) boost::asio::post(thread_, [this] { next(); });
}

void HandshakeThread::next() {
  std::function<void()> work;
  {
    const std::lock_guard lock(mutex_);
    auto turn = waiting_.upper_bound(last_);
    if (turn == waiting_.end()) turn = waiting_.begin();
    last_ = turn->first;
    work = std::move(turn->second.back());
    turn->second.pop_back();
    if (turn->second.empty()) waiting_.erase(turn);
  }
  work();
}

}  // namespace supervisorring
