// What a partition does to the members of one side, by the cluster's policy (--partitions).
//
// keep_all: each side runs all children, as with the original library. quorum: a minority runs
// nothing. The views decide who is one. Without them it is a side that counts less than half of
// node_set up, or half without the member whose name sorts first.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

enum class PartitionPolicy : std::uint8_t { keep_all, quorum };

// What the views say about this side.
enum class Majority : std::uint8_t { by_gossip, present, absent };

// How broken links change what gossip says (cluster/views/links.h). The lists are sorted.
struct Exclusion {
  std::vector<Term> hidden;  // These members are not shown as up.
  std::vector<Term> alive;   // Their reports arrive, so a failed link to them is no evidence.
  bool hides_all = false;    // This member is left out, and so is a minority of one.

  bool hides(const Term& other) const {
    return hides_all || std::ranges::binary_search(hidden, other, precedes);
  }
  bool vouches_for(const Term& other) const {
    return std::ranges::binary_search(alive, other, precedes);
  }
  bool operator==(const Exclusion&) const = default;
};

inline std::string_view name_of(PartitionPolicy policy) {
  return policy == PartitionPolicy::quorum ? "quorum" : "keep_all";
}

// Returns nullopt for any term but the atoms of name_of().
inline std::optional<PartitionPolicy> read_policy(const Term& term) {
  for (const auto policy : {PartitionPolicy::keep_all, PartitionPolicy::quorum})
    if (term.is_atom(name_of(policy))) return policy;
  return std::nullopt;
}

// Whether the side that counts `up` is a minority of `nodes`. Both are in ascending order.
inline bool in_minority(const std::vector<Term>& nodes, const std::vector<Term>& up) {
  const auto is_up = [&](const Term& node) {
    return std::binary_search(up.begin(), up.end(), node, precedes);
  };
  const auto counted = static_cast<std::size_t>(std::count_if(nodes.begin(), nodes.end(), is_up));
  if (2 * counted != nodes.size()) return 2 * counted < nodes.size();
  return !nodes.empty() && !is_up(nodes.front());
}

// {minority, Up, Nodes}: why something is refused there.
inline Term minority_term(const std::vector<Term>& nodes, const std::vector<Term>& up) {
  return tuple(atom("minority"), Term::list(up), Term::list(nodes));
}

}  // namespace supervisorring
