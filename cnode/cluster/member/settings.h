// MemberSettings: what a member is given before its node starts. Only `partitions` changes later.
#pragma once

#include <cstddef>
#include <optional>
#include "cluster/gossip/partition.h"
#include "cluster/member/defaults.h"
#include "cluster/member/founder.h"
#include "cluster/member/host.h"
#include "otp/supervisor/supervisor.h"
#include "supervisorring/any_duration.h"

namespace supervisorring {

class NanoRing;

struct MemberSettings {
  CNodeOptions options;  // as the user has given them
  bool has_database = false;
  std::size_t max_paused = handoff::kMaxPaused;  // of one supervisor
  // The member runs under this policy, which is the ring's (cluster/views/policy_choice.h).
  PartitionPolicy partitions = PartitionPolicy::keep_all;
  std::optional<PartitionPolicy> partitions_setting = PartitionPolicy::keep_all;
  Host* host = &c_node_host();    // not owned
  NanoRing* nano_ring = nullptr;  // not owned. Null: the node has no ring of its own
  Founder* founder = nullptr;     // not owned
  FoundingGround ground;

  // This applies to each supervisor. A program may pass 0 for the default.
  std::size_t max_starts() const {
    return (options.max_concurrent_starts > 0 ? options : default_options()).max_concurrent_starts;
  }
  Duration migrate_timeout() const { return detail::saturated(options.migrate_timeout); }
  // Returns 0 if the user expects no size.
  std::size_t cluster_size() const {
    return partitions == PartitionPolicy::quorum ? options.cluster_size : 0;
  }
  // A store in memory forgets its founding whenever all members stop.
  bool founds_itself() const {
    if (!options.bootstrap.empty()) return options.bootstrap == "auto";
    return ground.is_development || options.store == "memory";
  }
  // A database takes the place of the voters.
  bool uses_voters() const { return partitions == PartitionPolicy::quorum && !has_database; }
};

}  // namespace supervisorring
