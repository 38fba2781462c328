// SmallTable: a hash table for places where there are very many, nearly all with one item or none.
//
// It is one pointer; the items lie in a vector, in no order. From nine items on a HashIndex finds
// them. Iterators and references do not survive a change.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "otp/util/hash_index.h"

namespace supervisorring {

template <class Key, class Value, class Hash = std::hash<Key>>
class SmallTable {
 public:
  using value_type = std::pair<Key, Value>;
  using iterator = value_type*;
  using const_iterator = const value_type*;

  bool empty() const { return !table_; }
  std::size_t size() const { return table_ ? table_->items.size() : 0; }
  iterator begin() { return table_ ? table_->items.data() : nullptr; }
  iterator end() { return begin() + size(); }
  const_iterator begin() const { return table_ ? table_->items.data() : nullptr; }
  const_iterator end() const { return begin() + size(); }

  const_iterator find(const Key& key) const {
    if (!table_ || !table_->index)
      return std::find_if(begin(), end(),
                          [&](const value_type& item) { return item.first == key; });
    const std::uint32_t at = table_->index->find(
        Hash{}(key), [&](std::uint32_t one) { return begin()[one].first == key; });
    return at == HashIndex::kNone ? end() : begin() + at;
  }
  iterator find(const Key& key) { return const_cast<iterator>(std::as_const(*this).find(key)); }
  bool contains(const Key& key) const { return find(key) != end(); }
  Value& at(const Key& key) {
    const iterator found = find(key);
    detail::require(found != end(), "SmallTable: at() of a key that is not there");
    return found->second;
  }

  template <class... Arguments>
  std::pair<iterator, bool> try_emplace(const Key& key, Arguments&&... arguments) {
    if (const iterator known = find(key); known != end()) return {known, false};
    if (!table_) table_ = std::make_unique<Table>();
    table_->items.emplace_back(std::piecewise_construct, std::forward_as_tuple(key),
                               std::forward_as_tuple(std::forward<Arguments>(arguments)...));
    if (table_->index) add_to_index(size() - 1);
    else if (size() > kWithoutIndex) {
      table_->index = std::make_unique<HashIndex>();
      for (std::size_t at = 0; at < size(); ++at) add_to_index(at);
    }
    return {end() - 1, true};
  }

  void erase(iterator which) {
    if (table_->index) {
      const auto at = static_cast<std::uint32_t>(which - begin());
      const auto last = static_cast<std::uint32_t>(size() - 1);
      table_->index->remove(Hash{}(which->first), at);
      if (at != last) table_->index->renumber(Hash{}(table_->items.back().first), last, at);
    }
    if (which != end() - 1) *which = std::move(table_->items.back());
    table_->items.pop_back();
    if (table_->items.empty()) table_.reset();
  }
  std::size_t erase(const Key& key) {
    const iterator found = find(key);
    if (found == end()) return 0;
    erase(found);
    return 1;
  }
  template <class Unwanted>
  friend void erase_if(SmallTable& table, Unwanted&& unwanted) {
    for (std::size_t at = table.size(); at-- > 0;)
      if (unwanted(std::as_const(table.begin()[at]))) table.erase(table.begin() + at);
  }

 private:
  static constexpr std::size_t kWithoutIndex = 8;
  struct Table {
    std::vector<value_type> items;
    std::unique_ptr<HashIndex> index;  // null: few items
  };

  void add_to_index(std::size_t at) {
    table_->index->add(Hash{}(begin()[at].first), static_cast<std::uint32_t>(at));
  }

  std::unique_ptr<Table> table_;  // null: empty
};

}  // namespace supervisorring
