// ConnectedNodes: what a member does about strangers, which are connected nodes that run this
// program and are no members of its ring.
//
// With `join: :connected` they are its join targets, as if a name server had listed them
// (Membership::looked_up). A BEAM without `join` takes only those that share a supervisor with it,
// since the others belong to another application. Any other member only warns of those.
//
// Hidden members are no join targets. A node that joins by a list stores the names of the other
// members for its next start.
//
// There is one for each node, on its thread. The peer process calls it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "cluster/member/peer_topic.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"

namespace supervisorring {

struct Supervisors;

// A new node founds no ring for this long after its first supervisor has started. A cluster library
// in the same supervision tree connects meanwhile, so no blank child competes with a running one.
inline constexpr Duration kAwaitConnections = std::chrono::seconds(1);
// The same for a node that starts no supervisor, from its own start on.
inline constexpr Duration kAwaitSupervisor = std::chrono::seconds(5);
// A node that joins is a stranger for less than this.
inline constexpr Duration kStrangerStays = std::chrono::seconds(5);

enum class JoinMode : std::uint8_t {
  listed,
  connected,
  sharing,  // as `connected`, but only with the nodes that share a supervisor
  hidden,   // as `listed`, and connected nodes leave it alone
};

class ConnectedNodes : public PeerTopic {
 public:
  ConnectedNodes(const RingView& ring, const MemberSettings& settings, const Peers& peers,
                 const CurrentView& views, const Supervisors& supervisors);

  // Call it before the node starts.
  void set_mode(JoinMode mode) { mode_ = mode; }
  void started(ProcessContext&);
  // A BEAM without `join` is about to start this supervisor. It switches to JoinMode::sharing.
  void seek(ProcessContext&, const Term& supervisor);
  // Returns those of these nodes that are not up, and may be about to be in one ring with this one.
  Term awaited_among(const Term& nodes) const;
  void supervisor_starts(Instant now);
  // A supervisor's start waits for such a member to settle, which it soon does by itself.
  bool joins_connected() const {
    return mode_ == JoinMode::connected || mode_ == JoinMode::sharing;
  }
  // Counts this node and the strangers that would be in a ring with it.
  std::size_t founders() const;

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  void gone(ProcessContext&, const Term& node) override { strangers_.erase(node); }
  void tick(ProcessContext&) override;

 private:
  struct Stranger {
    Instant since;
    bool may_be_joined = false;
    bool may_found = false;  // it counts towards the majority of cluster_size
    bool warned = false;
    SupervisorSet sought = {};  // It is about to start these.
  };

  bool is_wanted(const Term& node, const Stranger&) const;
  std::vector<Term> targets() const;
  void propose_targets(ProcessContext&);
  std::string remedy_for(const Stranger&) const;
  void warn(ProcessContext&, const Term& node, Stranger&) const;

  const RingView& ring_;
  const MemberSettings& settings_;
  const Peers& peers_;
  const CurrentView& views_;
  const Supervisors& supervisors_;
  JoinMode mode_ = JoinMode::listed;
  SupervisorSet sought_;
  std::map<Term, Stranger, Precedes> strangers_;
  Instant may_found_at_;
  std::vector<Term> proposed_;  // to the membership, last time
};

}  // namespace supervisorring
