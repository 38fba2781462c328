// choose_policy(): the partition policy under which a member runs. It is a pure function.
//
// The policy belongs to the ring. A member's setting is a wish, and a C node need not have one.
//
// Invariants:
//   - A node that joins takes the ring's policy, unless it would give up a vote that others need.
//   - A ring changes its policy only when no member that is up is set to the current one.
//   - A minority never changes it, so a member that is cut off keeps the ring's guarantees.
#pragma once

#include <map>
#include <optional>

#include "cluster/gossip/partition.h"
#include "cluster/views/view.h"

namespace supervisorring {

struct PolicyStance {
  PartitionPolicy policy = PartitionPolicy::keep_all;  // under which the member runs
  std::optional<PartitionPolicy> setting;
};

struct PolicyFacts {
  Term self;
  PolicyStance own;
  bool is_joining = false;                        // It has not served since its start.
  std::map<Term, PolicyStance, Precedes> others;  // the members that are up
  std::size_t nodes = 1;                          // in the ring, up or not
  std::size_t cluster_size = 0;                   // as this member is set
  Voters voters;                                  // as this member has stored them
};

PartitionPolicy choose_policy(const PolicyFacts&);

}  // namespace supervisorring
