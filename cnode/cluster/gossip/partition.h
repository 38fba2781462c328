// What a partition does to the members of one side, by the cluster's policy (--partitions).
//
// keep_all: each side runs all children, as with the original library. quorum: a minority runs
// nothing. The views decide who is one. Without them it is a side that counts less than half of
// node_set up, or half without the member whose name sorts first.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

enum class PartitionPolicy : std::uint8_t { keep_all, quorum };

// What the views say about this side.
enum class Majority : std::uint8_t { by_gossip, present, absent };

inline std::string_view name_of(PartitionPolicy policy) {
  return policy == PartitionPolicy::quorum ? "quorum" : "keep_all";
}

// Whether the side that counts `up` is a minority of `nodes`. Both are in ascending order.
bool in_minority(const std::vector<Term>& nodes, const std::vector<Term>& up);
// {minority, Up, Nodes}: why something is refused there.
Term minority_term(const std::vector<Term>& nodes, const std::vector<Term>& up);

}  // namespace supervisorring
