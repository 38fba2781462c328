// ClusterClaims: tells the members of this cluster from those of another.
//
// Every member claims a cluster in its hello, and announces each change. This class keeps and
// compares the claims. ClusterMerge (cluster_merge.h) moves a member to an older cluster.
//
// Members of different clusters share gossip, but neither views nor data, until they merge. They
// never do if either has a lineage (cluster/views/lineage.h), except that an empty one joins. Such
// clusters stay apart, and share no gossip either, which would carry removals from one to the
// other.
//
// A new member cannot know which of two such clusters is the wanted one. So it is undecided, and
// stays out of both, until one is gone. The members of both tell it so in their claims, because it
// would otherwise join the cluster whose hello comes first.
#pragma once

#include <map>
#include <optional>
#include <ranges>

#include "cluster/member/current_view.h"
#include "cluster/member/peer_topic.h"
#include "cluster/member/settings.h"
#include "cluster/views/views.h"
#include "otp/util/shared_function.h"
#include "placement/legacy/legacy_detector.h"

namespace supervisorring {

// ServiceAge: since when this member's cluster has served without interruption.
//
// A member that serves says so in its hellos. Another one takes that time over as long as the first
// keeps serving, so the age of a cluster outlasts a rolling restart.
class ServiceAge final : public PeerTopic {
 public:
  using WallTime = std::chrono::milliseconds;  // since 1970

  std::optional<WallTime> since() const { return since_; }

  // Call it after each change of a claim. `others` are those of the connected members.
  void observe(const ClusterClaim& own, const std::map<Term, ClusterClaim, Precedes>& others,
               std::chrono::microseconds wall) {
    const auto serves = [&](const ClusterClaim& claim) {
      return claim.stage == ClusterClaim::Stage::serves && claim.cluster == own.cluster;
    };
    std::erase_if(told_, [&](const auto& each) {
      return !others.contains(each.first) || !serves(others.at(each.first));
    });

    if (std::exchange(cluster_, own.cluster) != own.cluster || !serves(own)) since_.reset();
    if (serves(own) && !since_) since_ = std::chrono::floor<WallTime>(wall);
    for (const auto& [node, told] : told_) since_ = std::min(since_.value_or(told), told);
  }

  std::optional<Term::Pair> entry() const override {
    return since_ ? std::optional(Term::Pair{atom(kEntry), integer(since_->count())})
                  : std::nullopt;
  }
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override {
    if (const Term* const told = entries.find(kEntry); told != nullptr && told->is_int64())
      told_[node] = WallTime(told->to_int64());
    return true;
  }

 private:
  static constexpr const char* kEntry = "serves_since";

  ClusterId cluster_ = ClusterId::none;
  std::optional<WallTime> since_;
  std::map<Term, WallTime, Precedes> told_;
};

class ClusterClaims final : public PeerTopic {
 public:
  struct OtherCluster {
    ClusterId cluster;
    Term member;
  };

  ClusterClaims(const RingView& ring, const MemberSettings& settings, const LegacyDetector& legacy)
      : ring_(ring), settings_(settings), legacy_(legacy) {}
  // This member claims no cluster before this call. `core` is not owned.
  void start(Views& core);

  // ---- this member ------------------------------------------------------------------------------
  ClusterClaim claim() const;
  bool is_yielding() const { return is_yielding_; }
  bool is_undecided() const { return is_undecided_; }
  void set_yielding(bool yields) { is_yielding_ = yields; }
  void set_empty(bool is_empty) { is_empty_ = is_empty; }
  bool is_announced() const { return claim() == announced_; }
  // This member has begun a cluster or followed to one, and has not said so yet.
  bool has_new_parent() const;
  // Sends a changed claim to all nodes(). Returns false if it has not changed.
  bool announce(ProcessContext&);
  // Sends the claim to a member that has just connected, since it may be newer than the hello.
  void repeat_to(ProcessContext&, const Term& node) const;

  ServiceAge& service_age() { return service_age_; }

  // ---- the other members ------------------------------------------------------------------------
  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  // Returns an error if `term` is not a claim.
  Result<bool> on_claim(const Term& node, const Term& term);
  void forget(const Term& node);
  // Passes the claims to the core, and updates foreign(). REQUIRES: start() has been called.
  // `removed` has the names that a command has taken out of the ring.
  void refresh(ProcessContext&, const SharedFunction<NodeSet()>& removed);
  // Gossip has come from the node. Returns true if that is refused, which makes the node foreign.
  bool refuses_gossip(const Term& node);

  // Returns the connected members that have sent a claim.
  auto nodes() const { return std::views::keys(claims_); }
  // Returns the members of other clusters that are up, or have had to do with this one.
  const NodeSet& foreign() const { return foreign_; }
  // Returns those of them whose cluster will not merge with this one.
  NodeSet unrelated() const;
  // REQUIRES: `node` is among nodes().
  ClusterId cluster_of(const Term& node) const { return claims_.at(node).cluster; }
  bool is_founded(const Term& node) const {
    return claims_.contains(node) && claims_.at(node).stage != ClusterClaim::Stage::unfounded;
  }
  Kinship kinship_of(const Term& node) const;
  // Tells whether states may pass between that member's cluster and this one.
  bool may_merge_with(const Term& node) const;
  std::optional<OtherCluster> oldest_that_serves() const;
  // Returns the cluster to which this member has to yield, if there is one.
  std::optional<OtherCluster> older_cluster() const;
  // Tells whether a connected member of this cluster has its voters.
  bool knows_voter() const;
  bool is_serving_sibling(const Term& node) const;
  // Tells whether a member of a younger cluster yields or is about to, so its states are to come.
  bool expects_states() const;
  // Tells whether a member of another cluster is connected, whether it is up or not.
  bool knows_other_cluster() const;
  // Tells whether another member of this cluster is up and still serves.
  bool has_serving_sibling() const;

 private:
  void send_to(ProcessContext&, const Term& node) const;
  bool stays_apart(const Term& node, const ClusterClaim& theirs) const;
  void pass_claims_to_core(const SharedFunction<NodeSet()>& removed);
  bool deters(const ClusterClaim& theirs) const;
  bool is_about_to_follow(const Term& node, const ClusterClaim& theirs) const;
  bool yields_to(const Term& node, const ClusterClaim& theirs) const;
  void warn_of(ProcessContext&, const Term& node, const ClusterClaim& theirs) const;

  const RingView& ring_;
  const MemberSettings& settings_;
  const LegacyDetector& legacy_;
  Views* core_ = nullptr;
  ClusterClaim announced_;
  bool is_yielding_ = false;
  bool is_empty_ = false;
  bool is_undecided_ = false;
  bool has_rival_ = false;
  std::map<Term, ClusterClaim, Precedes> claims_;
  NodeSet foreign_;
  NodeSet met_;  // Their gossip has been refused.
  ServiceAge service_age_;
};

}  // namespace supervisorring
