// Dots and version vectors. A replica's clock covers all changes that it has, and keeps 16 bytes
// for each start of a member that has written.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <vector>

namespace supervisorring::store {

// One start of one member. It is drawn at random, so a wiped or restored disk reuses no dot.
enum class Writer : std::int64_t { none = 0 };
// Counts the changes of one writer, from 1.
using Sequence = std::int64_t;

// Names one change.
struct Dot {
  Writer writer = Writer::none;
  Sequence sequence = 0;
  auto operator<=>(const Dot&) const = default;
};

// A version vector: it covers each writer's changes up to a sequence number.
class Clock {
 public:
  Sequence of(Writer writer) const {
    const auto found = std::ranges::lower_bound(dots_, writer, {}, &Dot::writer);
    return found != dots_.end() && found->writer == writer ? found->sequence : 0;
  }
  bool covers(const Dot& dot) const { return dot.sequence <= of(dot.writer); }
  bool covers(const Clock& other) const {
    return std::ranges::all_of(other.dots_, [this](const Dot& dot) { return covers(dot); });
  }

  void raise(const Dot& dot) {
    if (dot.sequence <= 0) return;
    const auto found = std::ranges::lower_bound(dots_, dot.writer, {}, &Dot::writer);
    if (found == dots_.end() || found->writer != dot.writer) dots_.insert(found, dot);
    else found->sequence = std::max(found->sequence, dot.sequence);
  }
  void raise(const Clock& other) {
    for (const Dot& dot : other.dots_) raise(dot);
  }
  template <class Predicate>
  void erase_if(Predicate holds) {
    std::erase_if(dots_, holds);
  }
  void erase_covered_by(const Clock& other) {
    erase_if([&](const Dot& dot) { return other.covers(dot); });
  }
  // Returns what both cover.
  Clock meet(const Clock& other) const {
    Clock both;
    for (const Dot& dot : dots_)
      both.raise({dot.writer, std::min(dot.sequence, other.of(dot.writer))});
    return both;
  }

  const std::vector<Dot>& dots() const { return dots_; }  // in the order of their writers
  // Returns the number of changes that it covers.
  std::int64_t changes() const {
    std::int64_t sum = 0;
    for (const Dot& dot : dots_) sum += std::min(dot.sequence, INT64_MAX - sum);
    return sum;
  }
  bool empty() const { return dots_.empty(); }
  bool operator==(const Clock&) const = default;

 private:
  std::vector<Dot> dots_;
};

}  // namespace supervisorring::store
