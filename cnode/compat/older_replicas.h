// OlderReplicas: the members that were last seen with a release whose store has no side rows.
//
// The first side row keeps them out for good, so one that is cut off or restarts still counts. One
// that has left does not count for long, since the ring may keep its name for ever.
#pragma once

#include <chrono>
#include <optional>
#include <unordered_map>

#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring::compat {

class OlderReplicas {
 public:
  static constexpr Duration kLongestRestart = std::chrono::minutes(1);

  void insert(const Term& node) { left_at_[node].reset(); }
  void erase(const Term& node) { left_at_.erase(node); }
  bool contains(const Term& node) const { return left_at_.contains(node); }

  // `has_left(node)` tells whether that member has stopped gracefully.
  template <class Predicate>
  void sweep(Instant now, const Predicate& has_left) {
    for (auto& [node, since] : left_at_)
      since = has_left(node) ? std::optional(since.value_or(now)) : std::nullopt;
    std::erase_if(left_at_, [now](const auto& each) {
      return now - each.second.value_or(now) >= kLongestRestart;
    });
  }

 private:
  std::unordered_map<Term, std::optional<Instant>> left_at_;
};

}  // namespace supervisorring::compat
