// choose_policy(): the partition policy under which a member runs. It is a pure function.
//
// The policy belongs to the ring. A member's setting is a wish, and it need not have one. Without
// any, a ring runs under `keep_all` and saves nothing, until it is founded by taking up `quorum`.
//
// Invariants:
//   - A node that joins takes the ring's policy, unless it would give up a vote that others need.
//   - A ring changes its policy only when no member that is up is set to the current one.
//   - A minority never changes it without an operator, so a member that is cut off keeps the ring's
//     guarantees.
//   - A ring without states and settings is founded only by an operator, or by a member that may
//     found itself.
//   - No ring without settings is founded while a legacy member is up, and none loses its voters.
#pragma once

#include <map>
#include <optional>

#include "cluster/gossip/partition.h"
#include "cluster/views/view.h"

namespace supervisorring {

struct PolicyStance {
  PartitionPolicy policy = PartitionPolicy::keep_all;  // under which the member runs
  std::optional<PartitionPolicy> setting;
  bool is_founded = false;   // It belongs to a cluster with voters, or uses a database.
  bool shares_view = false;  // with the member that chooses
};

struct PolicyFacts {
  Term self;
  PolicyStance own;
  bool is_joining = false;                        // It has not served since its start.
  std::map<Term, PolicyStance, Precedes> others;  // the members that are up
  std::size_t nodes = 1;                          // that may be running, up or not
  std::size_t cluster_size = 0;                   // as this member is set
  Voters voters;                                  // as this member has stored them
  bool is_beside_legacy = false;                  // A legacy member is up.
  bool has_served = false;            // in this run, while the ring saved without voters
  bool follows_absent_beams = false;  // This C node's BEAMs are down, and had chosen `keep_all`.

  // These are reasons to found the ring.
  bool has_states = false;
  bool wants_to_save = false;
  bool founds_itself = true;
  bool is_ordered_to_found = false;
};

PartitionPolicy choose_policy(const PolicyFacts&);

// Tells whether the ring saves under `keep_all`, where both sides of a partition acknowledge.
bool saves_without_voters(const PolicyFacts&);
// Tells whether so many members are up that no other side can found the ring too, and that no
// absent member has later states.
bool has_founders(const PolicyFacts&);

}  // namespace supervisorring
