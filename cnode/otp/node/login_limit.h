// LoginLimit: whoever tries cookies is refused for a while.
//
// A source is an address. Members behind it are let in again when the window is over; a node also
// connects to its members itself.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <unordered_map>

#include "supervisorring/time.h"

namespace supervisorring {

class LoginLimit {
 public:
  // In each kWindow. Nodes with a wrong cookie try every two seconds: twenty of them behind one
  // address may. A program that guesses cookies tries thousands a second.
  static constexpr std::size_t kFailures = 100;
  static constexpr Duration kWindow = std::chrono::seconds(10);
  static constexpr std::size_t kSources = 10'000;  // others are not counted

  bool refuses(Instant now, const std::string& source) const {
    if (now - since_ >= kWindow) return false;
    const auto found = failures_.find(source);
    return found != failures_.end() && found->second >= kFailures;
  }
  // True: this one was the last that is allowed.
  bool failed(Instant now, const std::string& source) {
    if (now - since_ >= kWindow) {
      since_ = now;
      failures_.clear();
    }
    if (failures_.size() >= kSources && !failures_.contains(source)) return false;
    return ++failures_[source] == kFailures;
  }

 private:
  Instant since_{};
  std::unordered_map<std::string, std::size_t> failures_;
};

}  // namespace supervisorring
