// Entries: the keys of a replicated map, each with its versions.
//
// Most of them are only kept, so each is bytes, as external terms, until somebody looks at it: a
// third of what its terms would take.
#pragma once

#include <cstdint>
#include <memory>
#include <ranges>
#include <vector>

#include "otp/util/hash_index.h"
#include "storage/spec_map/message.h"

namespace supervisorring::replica {

class Entries {
 public:
  std::size_t size() const { return packed_.size(); }
  std::size_t bytes() const { return bytes_; }  // of all
  Versions find(const Term& key) const;         // empty: no such key
  void set(const Term& key, const Versions&);   // empty: removes it
  bool contains(const Term& key) const { return place_of(key, key.hash()) != HashIndex::kNone; }
  // REQUIRES: i < size(). In an order that means nothing: erasing moves the last one into the gap.
  Entry at(std::size_t i) const;
  Term key_at(std::size_t i) const;
  auto all() const {
    return std::views::iota(0u, static_cast<unsigned>(size())) |
           std::views::transform([this](unsigned i) { return at(i); });
  }

 private:
  // Its size, the key, and of each version the dot, as it lies in memory, and the value.
  using Packed = std::unique_ptr<const char[]>;

  std::uint32_t place_of(const Term& key, std::size_t hash) const;
  void erase(std::uint32_t at, std::size_t hash);

  std::vector<Packed> packed_;
  HashIndex index_;
  std::size_t bytes_ = 0;
};

}  // namespace supervisorring::replica
