// MemberSettings: what a member is given before its node starts.
#pragma once

#include <cstddef>
#include <optional>
#include "cluster/gossip/partition.h"
#include "cluster/member/defaults.h"
#include "cluster/member/host.h"
#include "otp/supervisor/supervisor.h"
#include "supervisorring/any_duration.h"

namespace supervisorring {

class NanoRing;

struct MemberSettings {
  CNodeOptions options;  // as the user has given them
  bool has_database = false;
  std::size_t max_paused = handoff::kMaxPaused;  // of one supervisor
  // It is only a wish, since the policy is the ring's (cluster/views/policy_choice.h).
  std::optional<PartitionPolicy> partitions_setting = PartitionPolicy::keep_all;
  Host* host = &c_node_host();    // not owned
  NanoRing* nano_ring = nullptr;  // not owned. Null: the node has no ring of its own

  // This applies to each supervisor. A program may pass 0 for the default.
  std::size_t max_starts() const {
    return (options.max_concurrent_starts > 0 ? options : default_options()).max_concurrent_starts;
  }
  Duration migrate_timeout() const { return detail::saturated(options.migrate_timeout); }
  // Returns 0 if the user expects no size, or it does not apply under that policy.
  std::size_t cluster_size(PartitionPolicy policy) const {
    return policy == PartitionPolicy::quorum ? options.cluster_size : 0;
  }
};

}  // namespace supervisorring
