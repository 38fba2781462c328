// HandshakeThread: computes the TLS handshakes of a node, which take milliseconds.
//
// Hosts have their turns one after the other, so that one that calls all the time delays no other.
// Of one host's the newest comes first: when there are too many, the oldest are given up anyway.
#pragma once

#include <boost/asio/thread_pool.hpp>

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <string>

namespace supervisorring {

class HandshakeThread {
 public:
  // Of one host: twice as many as a node has unfinished handshakes (kMaxPendingHandshakes). The
  // older ones are of connections that it has given up, and are dropped.
  static constexpr std::size_t kMostWaiting = 1024;

  void compute(const std::string& host, std::function<void()> work);

 private:
  void next();

  std::mutex mutex_;
  std::map<std::string, std::deque<std::function<void()>>> waiting_;  // by host
  std::string last_;                                                  // host
  boost::asio::thread_pool thread_{1};
};

}  // namespace supervisorring
