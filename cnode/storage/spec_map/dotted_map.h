// DottedMap: the map itself, with what is known of each life that wrote to it.
//
// Each value stands beside the change that wrote it, its dot. The clock says which changes are
// worked in; a dot that it covers and that stands beside no value was replaced or removed. So two
// maps can be merged without a trace of each removal.
//
// Pure, and without a will of its own: replica.h says what is taken from whom, and when.
#pragma once

#include <optional>
#include <span>

#include "otp/util/shared_function.h"
#include "storage/spec_map/entries.h"

namespace supervisorring::replica {

// A row on disk; nullopt: remove it.
struct Row {
  Term key;
  std::optional<Term> value;
};

class DottedMap {
 public:
  struct Life {
    std::int64_t number = 0;   // its changes up to this one are worked in
    std::int64_t saved = 0;    // and are on disk
    std::int64_t entries = 0;  // values that it wrote
    bool over = false;         // marked: everything of it is known, and it has no entry
  };
  using Lives = std::map<std::int64_t, Life>;

  // Called with each key whose versions have changed, and each life.
  DottedMap(SharedFunction<void(const Term&)> key_changed,
            SharedFunction<void(std::int64_t)> life_changed)
      : key_changed_(std::move(key_changed)), life_changed_(std::move(life_changed)) {}

  // ---- looking ----
  const Entries& entries() const { return entries_; }
  Versions find(const Term& key) const { return entries_.find(key); }  // empty: no such key
  const Lives& lives() const { return lives_; }
  const Life& life(std::int64_t) const;
  const Rounds& rounds() const { return rounds_; }
  std::size_t bytes() const { return entries_.bytes(); }
  bool covers(const Dot& dot) const;
  // `other` knows a change that is not worked in here.
  bool lacks(const Standing& other) const;
  Standing standing(std::int64_t life) const;
  std::int64_t hash() const;  // of clock and rounds

  // ---- changing ----
  void apply(const Change&);
  // What either side knows and the other has not seen removed. Both functions look only at `keys`.
  void merge(const Entries& theirs, const Standing&, std::span<const Term> keys);
  // As it is with the other.
  void replace(const Entries& theirs, const Standing&, std::span<const Term> keys);
  void saved(const Dot& dot);

  // ---- forgetting lives ----
  // REQUIRES: !lacks(other). Takes its marks, and forgets what it has forgotten.
  void follow(const Standing& other);
  void mark(const std::vector<Dot>& lives, const Rounds&);  // each with its last change
  void forget_marked();

  // ---- from disk ----
  void load(const Term& key, const Versions&);
  void load(std::int64_t life, const Known&);
  void load(const Rounds& rounds) { rounds_ = rounds; }

 private:
  void set(const Term& key, const Versions&);
  void know(const Dot& dot);
  Versions merged(const Versions& mine, const Versions& theirs, const Standing&) const;

  SharedFunction<void(const Term&)> key_changed_;
  SharedFunction<void(std::int64_t)> life_changed_;
  Entries entries_;
  Lives lives_;
  Rounds rounds_;
};

std::size_t external_size(const Term&);

}  // namespace supervisorring::replica
