// MembershipConfig: what a member is told when it starts.
#pragma once

#include <optional>
#include <vector>

#include "cluster/gossip/partition.h"
#include "cluster/gossip/ring_file.h"
#include "cluster/gossip/ring_sets.h"
#include "otp/util/shared_function.h"
#include "supervisorring/time.h"

namespace supervisorring {

// Whether another node's sets may be merged with this member's.
enum class Sharing : std::uint8_t {
  yes,
  not_yet,  // The node has not said to which cluster it belongs.
  never,    // Its cluster stays apart from this one, so it gets no acknowledgement either.
};

struct MembershipConfig {
  Term self;               // "a@b", an atom
  std::vector<Term> join;  // --join: members to go in by, whichever answers
  bool looks_up = false;   // --join dns: Membership::looked_up() tells of more
  // The member is a quorum by itself, so it does not wait for ever for those that it could join.
  bool is_sole_voter = false;
  std::optional<RingFile> ring_file;
  std::optional<RingFacts> facts;
  std::optional<HashFormat> format;  // --otp
  bool format_of_vm = false;         // `format` is that of the BEAM beside this member
  // Of a predecessor beside the same BEAM, which died a moment ago. Nobody has noticed, so this
  // member goes on where that one was.
  using Sets = RingSets;
  std::optional<Sets> resume;
  Duration join_timeout = std::chrono::seconds(5);
  std::optional<std::chrono::seconds> forget_after;  // see forgetting.h
  PartitionPolicy partitions = PartitionPolicy::keep_all;
  std::uint64_t seed = 1;
  Majority majority = Majority::by_gossip;  // until Membership::majority_is()
  SharedFunction<Sharing(const Term& node)> sharing = [](const Term&) { return Sharing::yes; };
};

}  // namespace supervisorring
