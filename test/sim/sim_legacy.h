// A legacy member: what others see of nano_ring 0.0.3 and supervisorring 0.0.4, for SimCluster.
//
// Their defects are kept:
//
// - Gossip blocks for 100 ms, and drops every member that has not acked by then.
// - Only the sender of a gossip is put back. A member never puts itself back.
// - Timestamps are the wall clock's. All members of the ring file count as up.
// - 5 s after a member sees its own removal, it deletes the file and stops.
// - Children move one by one, without a time-out. The old copy is killed even if no new one runs.
//
// Left out: crashes by unknown casts, exec, handlers, how supervisors end.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "cluster/crdt/lww_set.h"
#include "cluster/gossip/ring_view.h"
#include "otp/node/node.h"

namespace supervisorring::sim {

struct LegacyConfig {
  std::string supervisor;  // its name
  Term flags = {};
  // The supervisor's children: 6-tuples of gen_servers with a local name.
  Term specs;
  std::optional<Term> ring_file;  // its node_set
  // Ids of the children that exist here; the member keeps them up to date.
  std::shared_ptr<std::multiset<std::string>> copies;
  RingChange* view;  // kept up to date as well; outlives the node
  HashFormat format = HashFormat::minor_version_1;
};

// Before the node starts.
void make_legacy(Node& node, LegacyConfig config);

}  // namespace supervisorring::sim
