// MemberSettings: what a member is given before its node starts. Nothing changes it afterwards.
#pragma once

#include <cstddef>
#include "cluster/gossip/partition.h"
#include "cluster/member/defaults.h"
#include "cluster/member/host.h"
#include "otp/supervisor/supervisor.h"

namespace supervisorring {

class NanoRing;

struct MemberSettings {
  bool has_database = false;
  std::size_t max_starts = kMaxStartsInFlight;   // of one supervisor
  std::size_t max_paused = handoff::kMaxPaused;  // likewise
  Duration migrate_timeout = kMigrateTimeout;
  PartitionPolicy partitions = PartitionPolicy::keep_all;
  std::size_t cluster_size = 0;   // as expected by the user; 0: unknown
  bool awaits_bootstrap = false;  // only an operator founds a cluster
  Host* host = &c_node_host();    // not owned
  NanoRing* nano_ring = nullptr;  // not owned. Null: the node has no ring of its own

  // A database takes the place of the voters.
  bool uses_voters() const { return partitions == PartitionPolicy::quorum && !has_database; }
};

}  // namespace supervisorring
