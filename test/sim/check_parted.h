// Parted: each side of a partition runs what the policy says (cluster/gossip/partition.h).
//
// Under keep_all each side runs every child once. Under quorum only one side does.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/views/view.h"
#include "sim_cluster.h"

namespace supervisorring::sim {

// How long both sides have after the cut to notice it and to act.
inline constexpr Duration kPartedBound = std::chrono::seconds(20);

// `sides`: all members, each on one of the two. `voters`: none under keep_all. Sends no message.
std::optional<std::string> check_parted(const SimCluster& cluster,
                                        const std::vector<std::string> (&sides)[2],
                                        const Voters& voters);

}  // namespace supervisorring::sim
