// RecentLog: the last lines that the node has logged, for who looks at it later.
#pragma once

#include <algorithm>
#include <chrono>
#include <deque>
#include <string>

#include "otp/node/effect.h"

namespace supervisorring {

struct LoggedLine {
  std::chrono::microseconds at;  // since 1970, UTC
  LogLevel level;
  std::string text;
};

class RecentLog {
 public:
  static constexpr std::size_t kLines = 200;
  static constexpr std::size_t kLength = 500;  // bytes of each

  void add(std::chrono::microseconds at, LogLevel level, const std::string& text) {
    if (level == LogLevel::debug) return;
    if (lines_.size() == kLines) lines_.pop_back();
    lines_.push_front({at, level, text.substr(0, kLength)});
  }
  const std::deque<LoggedLine>& lines() const { return lines_; }  // the newest first

 private:
  std::deque<LoggedLine> lines_;
};

}  // namespace supervisorring
