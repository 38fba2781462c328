// ClusterClaims: the claims of the connected nodes, and the announcement of this member's own.
//
// Every member claims a cluster in its hello, and announces each change. This class passes the
// claims to the ClusterIdentity, and answers for all of them what cluster/views/cluster_relations.h
// answers for one. There is one for each node. It runs in the peer process.
#pragma once

#include <map>
#include <optional>
#include <ranges>

#include "cluster/gossip/membership_config.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "cluster/views/cluster_relations.h"
#include "placement/membership/service_age.h"

namespace supervisorring {

// Returns the names that a command has taken out of the ring, where that matters to voters.
NodeSet removed_members(const MemberSettings&, const ClusterIdentity&);

class ClusterClaims final : public PeerTopic {
 public:
  struct OtherCluster {
    ClusterId cluster;
    Term member;
  };

  ClusterClaims(const MemberSettings& settings, const Peers& peers, ClusterIdentity& identity)
      : ring_(peers.ring), settings_(settings), peers_(peers), identity_(identity) {}

  // ---- this member's claim ---------------------------------------------------------------------
  ClusterClaim own() const;
  bool is_announced() const { return own() == announced_; }
  // This member has begun a cluster or followed to one, and has not said so yet.
  bool has_new_parent() const;
  // Sends a changed claim to all nodes(). Returns false if it has not changed.
  bool announce(ProcessContext&);
  // Sends the claim to a member that has just connected, since it may be newer than the hello.
  void repeat_to(ProcessContext&, const Term& node) const;
  ServiceAge& service_age() { return service_age_; }
  SignsOfLife signs_of_life() const;

  // ---- inputs --------------------------------------------------------------------------------
  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  // Returns an error if `term` is not a claim.
  Result<bool> on_claim(const Term& node, const Term& term);
  void forget(const Term& node);
  // Gossip has come from the node. One that is refused counts among foreign() from then on.
  Sharing sharing_with(const Term& node);
  // Passes the claims to the identity, and updates foreign().
  void refresh(ProcessContext&);

  // ---- one node --------------------------------------------------------------------------------
  // A node that has claimed nothing counts as one without a cluster.
  const ClusterClaim& of(const Term& node) const;
  Kinship kinship_of(const Term& node) const;
  // It is among foreign(), and its cluster will not merge with this one.
  bool stays_apart(const Term& node) const;
  bool is_serving_sibling(const Term& node) const;

  // ---- all nodes -------------------------------------------------------------------------------
  auto nodes() const { return std::views::keys(claims_); }
  // Returns the members of other clusters that are up, or have had to do with this one.
  const NodeSet& foreign() const { return foreign_; }
  // Returns those of them that stay apart, and are not on their way into a cluster.
  NodeSet unrelated() const;
  // Tells whether a member of another cluster is connected, whether it is up or not.
  bool knows_other_cluster() const;
  // Tells whether a connected member of this cluster has its voters.
  bool knows_voter() const;
  // Tells whether another member of this cluster is up and still serves.
  bool has_serving_sibling() const;
  std::optional<OtherCluster> oldest_that_serves() const;
  // Returns the cluster to which this member has to go over, if there is one.
  std::optional<OtherCluster> cluster_to_join() const;
  // Tells whether a member of a younger cluster yields or is about to, so its states are to come.
  bool expects_states() const;

 private:
  void send_to(ProcessContext&, const Term& node) const;
  void pass_claims_to_identity();
  bool concerns_this_ring(const Term& node) const;
  void warn_of(ProcessContext&, const Term& node) const;

  const RingView& ring_;
  const MemberSettings& settings_;
  const Peers& peers_;
  ClusterIdentity& identity_;

  ClusterClaim announced_;
  bool has_rival_ = false;
  std::map<Term, ClusterClaim, Precedes> claims_;
  NodeSet foreign_;
  NodeSet refused_;  // Their gossip has been refused.
  ServiceAge service_age_;
};

}  // namespace supervisorring
