// Snapshot: the whole map of another member, while it arrives in parts.
//
// A snapshot has to take effect at once, together with its clock. To keep that step short, each
// part is compared with the own map as it arrives. A key is then in one of three states:
//
//   same    Both maps have the same versions, so nothing is left to do.
//   added   Only the snapshot has it. Its row for the disk is ready.
//   open    It differs, or has changed in either map since it was compared.
//
// Invariant: an open key stays open.
#pragma once

#include <map>
#include <optional>
#include <unordered_set>
#include <vector>

#include "storage/spec_map/dotted_map.h"

namespace supervisorring::replica {

class Snapshot {
 public:
  struct Added {
    Term key;
    Versions versions;
    Row row;
  };
  struct Difference {
    std::vector<Added> added;  // The own map has never seen these versions.
    std::vector<Term> open;    // Includes the keys that only the own map has.
  };

  void take(const Term& key, const Versions&, const DottedMap& own);
  void changed_here(const Term& key) { open_.insert(key); }
  // Call it once, after the last part.
  Difference finish(const DottedMap& own);

  const Entries& entries() const { return entries_; }
  std::size_t bytes() const { return bytes_; }  // of all parts
  // Returns a key with a version that the clock does not cover.
  std::optional<Term> uncovered_key(const Standing&) const;

 private:
  Entries entries_;
  std::vector<Added> added_;
  std::unordered_set<Term> open_;
  std::map<std::int64_t, std::int64_t> highest_;  // change of each life
  std::size_t bytes_ = 0;
};

}  // namespace supervisorring::replica
