// LogLimit: how many log lines others may cause, all together and each of them.
//
// A source is an address, or the name of a node that has proved who it is.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <unordered_map>

#include "supervisorring/time.h"

namespace supervisorring {

class LogLimit {
 public:
  // In each kWindow. Whoever tries cookies by hand or scans ports is seen line by line; a flood is
  // not, and does not hide what others do.
  static constexpr std::size_t kLinesOfOne = 10;
  static constexpr std::size_t kLines = 100;
  static constexpr Duration kWindow = std::chrono::seconds(10);

  // nullopt: not now. Else what to say first: "" or how many lines the last window left out.
  std::optional<std::string> admit(Instant now, const std::string& source) {
    std::string before;
    if (!since_ || now - *since_ >= kWindow) {
      before = left_out();
      since_ = now;
      sources_.clear();
      written_ = of_others_ = 0;
    }
    if (written_ == kLines && !sources_.contains(source)) return ++of_others_, std::nullopt;
    Source& one = sources_[source];
    if (written_ == kLines || one.written == kLinesOfOne) return ++one.left_out, std::nullopt;
    ++one.written;
    ++written_;
    return before;
  }

 private:
  struct Source {
    std::size_t written = 0, left_out = 0;
  };

  std::string left_out() const {
    std::size_t all = of_others_;
    const std::pair<const std::string, Source>* most = nullptr;
    for (const auto& each : sources_) {
      all += each.second.left_out;
      const bool more = most == nullptr || each.second.left_out > most->second.left_out;
      const bool same = most != nullptr && each.second.left_out == most->second.left_out;
      if (more || (same && each.first < most->first)) most = &each;
    }
    if (all == 0) return "";
    std::string text = std::to_string(all) + " more such lines were left out";
    if (most != nullptr && most->second.left_out > 0)
      text += ", " + std::to_string(most->second.left_out) + " of them about " + most->first;
    return text;
  }

  std::optional<Instant> since_;
  std::unordered_map<std::string, Source> sources_;  // at most kLines
  std::size_t written_ = 0;
  std::size_t of_others_ = 0;  // left out, of sources that are not in the table
};

}  // namespace supervisorring
