// RingSets: node_set and up_set, the two sets of nano_ring, as a member keeps them or tells them.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "cluster/crdt/lww_set.h"

namespace supervisorring {

struct RingSets {
  LwwSet nodes;  // every member, up or not
  LwwSet up;

  bool knows(const Term& name) const { return nodes.contains(name) || up.contains(name); }
  // It is a member and does not count as up.
  bool is_away(const Term& name) const { return nodes.is_member(name) && !up.is_member(name); }
  // Neither set would hold more than kMaxLwwNames names after a merge with `theirs`.
  bool have_room_for(const RingSets& theirs) const;
  // What is known of these names.
  RingSets only(const std::vector<Term>& names) const {
    return {nodes.only(names), up.only(names)};
  }
  // What is known here of the names in `theirs`, of each set by itself.
  RingSets known_of(const RingSets& theirs) const;
  // What `other` lacks, see LwwSet::lacking_in().
  RingSets lacking_in(const RingSets& other) const {
    return {nodes.lacking_in(other.nodes), up.lacking_in(other.up)};
  }
  // Removes the name from both sets with one timestamp, which tells it from a del_node. A node that
  // reads this of itself knows that an earlier incarnation is meant.
  void depart(const Term& name, std::chrono::microseconds wall);
  bool has_departed(const Term& name) const;
  void forget(const Term& name) { nodes.forget(name), up.forget(name); }

  // Another pair after each change of either set, or only when a name has come or gone.
  using Versions = std::pair<std::uint64_t, std::uint64_t>;
  Versions versions() const { return {nodes.version(), up.version()}; }
  Versions membership_versions() const {
    return {nodes.membership_version(), up.membership_version()};
  }
};

}  // namespace supervisorring
