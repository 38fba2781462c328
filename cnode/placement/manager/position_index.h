// PositionIndex: things by where they lie on the ring, so that those between two places are found
// without going through all.
//
// A bucket for each value of the top bits of the position; their number follows the number of
// things, so that a bucket holds a few. Positions are the first 64 bits of a SHA-1 and spread
// evenly; when they do not, looking becomes slow and stays right.
//
// As a HashIndex it knows things by their numbers in another table, eight bytes each. What is
// visited comes in an order that depends only on what was added and removed.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "otp/util/check.h"

namespace supervisorring {

class PositionIndex {
 public:
  std::size_t size() const { return size_; }

  void add(std::uint64_t position, std::uint32_t thing) {
    if (size_ >= kMeanThings << bits_) spread(bits_ + 1);
    const Spot spot{top(position), thing};
    buckets_[bucket_of(spot.top)].push_back(spot);
    ++size_;
  }
  // REQUIRES: it was added with this position.
  void remove(std::uint64_t position, std::uint32_t thing) {
    auto& bucket = buckets_[bucket_of(top(position))];
    for (Spot& spot : bucket) {
      if (spot.thing != thing) continue;
      spot = bucket.back();
      bucket.pop_back();
      --size_;
      return;
    }
    detail::require(false, "PositionIndex: removed what was never added");
  }
  void clear() {
    bits_ = 0;
    size_ = 0;
    buckets_.assign(1, {});
  }
  // Those from `first` to `last`, and any that lie beside them by 2^-32 of the ring. REQUIRES:
  // first <= last; nothing is added or removed meanwhile.
  template <class Visit>
  void for_each(std::uint64_t first, std::uint64_t last, Visit&& visit) const {
    const std::size_t end = bucket_of(top(last));
    for (std::size_t at = bucket_of(top(first)); at <= end; ++at) {
      for (const Spot& spot : buckets_[at])
        if (top(first) <= spot.top && spot.top <= top(last)) visit(spot.thing);
    }
  }

 private:
  struct Spot {
    std::uint32_t top;  // half of the position
    std::uint32_t thing;
  };
  static constexpr std::size_t kMeanThings = 8;

  static std::uint32_t top(std::uint64_t position) {
    return static_cast<std::uint32_t>(position >> 32);
  }
  std::size_t bucket_of(std::uint32_t top) const { return bits_ == 0 ? 0 : top >> (32 - bits_); }
  void spread(unsigned bits) {
    auto old = std::exchange(buckets_, std::vector<std::vector<Spot>>(std::size_t{1} << bits));
    bits_ = bits;
    for (const auto& bucket : old)
      for (const Spot& spot : bucket) buckets_[bucket_of(spot.top)].push_back(spot);
  }

  unsigned bits_ = 0;
  std::size_t size_ = 0;
  // invariant: 2 ^ bits_
  std::vector<std::vector<Spot>> buckets_ = std::vector<std::vector<Spot>>(1);
};

}  // namespace supervisorring
