// ClusterClaim: what a member tells the others about its cluster.
#pragma once

#include "cluster/views/lineage.h"

namespace supervisorring {

struct ClusterClaim {
  enum class Stage : std::uint8_t {
    unfounded,
    learns,      // It has heard of voters, and has not been in their view.
    has_voters,  // It cannot serve at the moment.
    serves,
    yields,  // It goes over to another cluster, has been superseded, or is undecided.
  };
  ClusterId cluster = ClusterId::none;
  Stage stage = Stage::unfounded;
  bool is_empty = false;   // It has never had a state or a dynamic child.
  bool has_rival = false;  // A member of a cluster that stays apart from this one is up.
  Lineage lineage = {};    // It is that of `cluster`.
  bool operator==(const ClusterClaim&) const = default;
};

Term to_term(const ClusterClaim&);
ClusterClaim read_cluster_claim(const Term&);  // throws BadTerm

}  // namespace supervisorring
