// Maps of terms in the order of their keys, whatever order they hold: walking two at once, making
// one, and many changes at the cost of one copy.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "otp/term/term_node.h"

namespace supervisorring {

// `each(key, in a, in b)` for every key of both, with the values or nullptr.
template <class Each>
void walk_maps(const Term& a, const Term& b, Each&& each) {
  const std::size_t size_a = a.size(), size_b = b.size();
  const detail::Node *node_a = TermAccess::node(a), *node_b = TermAccess::node(b);
  for (std::size_t i = 0, j = 0; i < size_a || j < size_b;) {
    const Term::Pair* of_a = i < size_a ? &detail::map_pair(node_a, i) : nullptr;
    const Term::Pair* of_b = j < size_b ? &detail::map_pair(node_b, j) : nullptr;
    const int order = of_a == nullptr   ? 1
                      : of_b == nullptr ? -1
                                        : compare_exact(of_a->first, of_b->first);
    if (order <= 0) ++i;
    if (order >= 0) ++j;
    each((order <= 0 ? of_a : of_b)->first, order <= 0 ? &of_a->second : nullptr,
         order >= 0 ? &of_b->second : nullptr);
  }
}

// A map that is being made, of pairs that come in the order of their keys. They are not moved
// again, but where there are more than were expected.
class MapInOrder {
 public:
  explicit MapInOrder(std::size_t expected) : room_(expected), map_(with_room(expected)) {}

  void put(Term key, Term value) {
    if (TermAccess::node(map_)->size == room_) grow();
    detail::Node* node = TermAccess::node(map_);
    std::construct_at(detail::behind<Term::Pair>(node) + node->size, std::move(key),
                      std::move(value));
    ++node->size;
  }
  Term term() && { return std::move(map_); }

 private:
  static Term with_room(std::size_t pairs) {
    return TermAccess::adopt(
        detail::new_node(TermType::map, 0, pairs * sizeof(Term::Pair), /*in order*/ 1));
  }
  void grow() {
    room_ = 2 * room_ + 1;
    Term larger = with_room(room_);
    detail::Node *from = TermAccess::node(map_), *to = TermAccess::node(larger);
    std::uninitialized_move_n(detail::behind<Term::Pair>(from), from->size,
                              detail::behind<Term::Pair>(to));
    to->size = from->size;
    map_ = std::move(larger);
  }

  std::size_t room_;
  Term map_;
};

// A map that is being changed.
class EditedMap {
 public:
  explicit EditedMap(Term map) : map_(std::move(map)) {}

  const Term* find(const Term& key) const {
    const auto change = changes_.find(key);
    if (change == changes_.end()) return map_.find(key);
    return change->second ? &*change->second : nullptr;
  }
  void put(const Term& key, Term value) { changes_.insert_or_assign(key, std::move(value)); }
  void erase(const Term& key) { changes_.insert_or_assign(key, std::nullopt); }

  // With the changes so far.
  Term term() const {
    if (changes_.empty()) return map_;
    MapInOrder edited(map_.size() + changes_.size());
    auto change = changes_.begin();
    const auto put_up_to = [&](const Term* key) {  // changes before `key`; nullptr: all
      for (; change != changes_.end() && (!key || compare_exact(change->first, *key) < 0); ++change)
        if (change->second) edited.put(change->first, *change->second);
    };
    const detail::Node* node = TermAccess::node(map_);
    for (std::size_t i = 0; i < map_.size(); ++i) {
      const Term::Pair& pair = detail::map_pair(node, i);
      put_up_to(&pair.first);
      const bool changed = change != changes_.end() && change->first == pair.first;
      if (!changed) edited.put(pair.first, pair.second);
    }
    put_up_to(nullptr);
    return std::move(edited).term();
  }

 private:
  struct ByKey {
    bool operator()(const Term& a, const Term& b) const { return compare_exact(a, b) < 0; }
  };
  Term map_;
  std::map<Term, std::optional<Term>, ByKey> changes_;
};

}  // namespace supervisorring
