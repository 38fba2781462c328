// Durations: how often something happened and how long it took, for metrics. SharedDurations: the
// same, added to by several threads.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "supervisorring/time.h"

namespace supervisorring {

class Durations {
 public:
  static constexpr std::array<std::chrono::microseconds, 9> kBounds = {
      std::chrono::microseconds(100), std::chrono::milliseconds(1),
      std::chrono::milliseconds(5),   std::chrono::milliseconds(20),
      std::chrono::milliseconds(100), std::chrono::milliseconds(500),
      std::chrono::seconds(2),        std::chrono::seconds(10),
      std::chrono::seconds(60)};
  // Of each bound those above the one before it; last those above all.
  using Counts = std::array<std::uint64_t, kBounds.size() + 1>;

  Durations() = default;
  Durations(const Counts& counts, Duration sum) : counts_(counts), sum_(sum) {}

  static std::size_t place_of(Duration took) {
    const auto bound = std::ranges::find_if(kBounds, [&](auto most) { return took <= most; });
    return static_cast<std::size_t>(bound - kBounds.begin());
  }
  void add(Duration took) {
    ++counts_[place_of(took)];
    sum_ += took;
  }
  void add(const Durations& more) {
    for (std::size_t i = 0; i < counts_.size(); ++i) counts_[i] += more.counts_[i];
    sum_ += more.sum_;
  }
  const Counts& counts() const { return counts_; }
  Duration sum() const { return sum_; }

 private:
  Counts counts_{};
  Duration sum_{};
};

class SharedDurations {
 public:
  // `count` that took about the same.
  void add(std::uint64_t count, Duration each) {
    counts_[Durations::place_of(each)].fetch_add(count, std::memory_order_relaxed);
    sum_.fetch_add(each.count() * static_cast<Duration::rep>(count), std::memory_order_relaxed);
  }
  Durations read() const {
    Durations::Counts counts;
    std::ranges::transform(counts_, counts.begin(), [](const auto& count) { return count.load(); });
    return {counts, Duration(sum_.load())};
  }

 private:
  std::array<std::atomic<std::uint64_t>, Durations::kBounds.size() + 1> counts_{};
  std::atomic<Duration::rep> sum_{0};
};

}  // namespace supervisorring
