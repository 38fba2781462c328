// next_view(): the view that follows from the promises of its members. It is a pure function.
//
// Voters change by joint consensus (Ongaro and Ousterhout, "In Search of an Understandable
// Consensus Algorithm", section 6), one voter at a time. There is no log: the record with the
// highest stamp among the promises is the one to go on from, as in Paxos.
#pragma once

#include <string>
#include <vector>

#include "cluster/views/autopilot.h"
#include "cluster/views/lineage.h"

namespace supervisorring {

struct ViewRules {
  bool quorum = false;                 // the policy
  NodeSet nodes;                       // all members of the ring, up or not, by gossip
  std::int64_t new_ring = 1;           // the identity of the ring, if this view founds it
  ViewNumber last = ViewNumber::none;  // the leader's
  NodeSet synced;  // the members that have caught up in it, and have that on their disks
  VoterFacts voters;
  NodeSet beams;  // see Intentions
  // When these members last ended, their disks lacked writes that were acknowledged from memory.
  NodeSet behind;
  std::int64_t unused_ring = 0;  // The leader has founded it, and has not been active yet.
  bool is_founded = false;       // A view of the leader's cluster has been active.
  bool syncs = false;            // Writes are acknowledged from the disks.
  bool keeps_states = true;      // Without that, a lost disk takes no state with it.
};

// Whether a view continues the cluster of its members (lineage.h).
enum class Succession : std::uint8_t {
  continues,
  supersedes,  // It overrules voters that may come back.
  forks,       // It does so on copies of that cluster's disks, which may be running.
};

struct NextView {
  View view;
  std::vector<std::string> warnings;  // about guarantees that this view suspends
  Succession succession = Succession::continues;
  Lineage::Ancestor overruled = {};  // what the members knew of the cluster before
};

// Error: these members may not form a view. The text says what they wait for.
Result<NextView> next_view(ViewNumber, const Promises&, const ViewRules&);

inline constexpr const char* kNotFounded = "no cluster has been founded";

// A bootstrap beside a cluster that a new build cannot reach would serve every id from scratch.
inline constexpr const char* kCheckBeforeFounding =
    "If other nodes should be running, check join or your discovery, and that this one has their "
    "cookie (RELEASE_COOKIE) and their name before the @, which may both change with a build. ";

inline constexpr const char* kConditionOfForce =
    "Only if those machines or their disks are gone for good, and not merely out of reach";

// These name a cause and its remedy.
std::string too_few_nodes(std::size_t up, std::size_t cluster_size);
std::string too_few_voters(const Voters&, const NodeSet& up, const NodeSet& unnamed = {});

}  // namespace supervisorring
