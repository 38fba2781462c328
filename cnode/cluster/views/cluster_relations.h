// How this member stands to another one, by that one's claim. These are pure functions.
//
// Members of different clusters share neither views nor data. When two clusters meet:
//
//   one is empty, and the other is not     the empty one joins the other
//   both are empty                         the younger one joins the older
//   neither has a lineage (lineage.h)      the younger one hands its states over, and joins
//   otherwise                              they stay apart
//
// A cluster that has been recovered, or is being restored, does not count as empty.
#pragma once

#include "cluster/views/cluster_identity.h"

namespace supervisorring {

// Whether another member's data belongs to the cluster of this one.
enum class Kinship : std::uint8_t {
  same,
  undecided,  // This member has no cluster yet.
  foreign,
};

Kinship kinship_with(const ClusterIdentity&, const Term& node, const ClusterClaim&);

// Tells whether states may pass between the two clusters.
bool may_merge(const ClusterIdentity&, const ClusterClaim&);

// Tells whether the two are in clusters that share not even gossip, which would carry removals from
// one to the other.
bool stay_apart(const ClusterIdentity&, const Term& node, const ClusterClaim&);

// A new member cannot know which of two clusters that stay apart is the wanted one. The members of
// both say that they have a rival, or it would join the one whose hello comes first.
bool is_deterred(const ClusterIdentity&, const ClusterClaim&);

// Tells whether this member has to go over to the other one's cluster.
enum class SiblingHasData : bool { no, yes };
bool has_to_join(const ClusterIdentity&, const ClusterClaim&, SiblingHasData);

}  // namespace supervisorring
