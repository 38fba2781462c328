// The part of ViewDriver that tells the members of this cluster from those of another.
#include <algorithm>

#include "cluster/member/requests.h"
#include "placement/owners/view_driver.h"
#include "storage/stores.h"

namespace supervisorring {

ClusterClaim ViewDriver::claim() const {
  ClusterClaim own = core_ ? core_->claim() : ClusterClaim{};
  if (is_yielding_) own.stage = ClusterClaim::Stage::yields;
  return own;
}

// Beside a legacy member there are no views, so nobody is kept apart.
Kinship ViewDriver::kinship_of(const Term& node) const {
  if (node == ring_.self()) return Kinship::same;
  const auto found = claims_.find(node);
  const ClusterClaim theirs = found == claims_.end() ? ClusterClaim{} : found->second;
  if (is_yielding_ || theirs.stage == ClusterClaim::Stage::yields) return Kinship::foreign;
  const ClusterId own = claim().cluster;
  if (!uses_voters() || theirs.cluster == ClusterId::none || theirs.cluster == own ||
      has_older_members())
    return Kinship::same;
  return own == ClusterId::none ? Kinship::undecided : Kinship::foreign;
}

std::optional<ViewDriver::OtherCluster> ViewDriver::oldest_that_serves() const {
  std::optional<OtherCluster> oldest;
  for (const auto& [node, theirs] : claims_)
    if (theirs.stage == ClusterClaim::Stage::serves && ring_.is_up(node) &&
        (!oldest || theirs.cluster < oldest->cluster))
      oldest = {theirs.cluster, node};
  return oldest;
}

std::optional<ViewDriver::OtherCluster> ViewDriver::older_cluster() const {
  if (!uses_voters() || has_older_members() || !ring_.is_up(ring_.self())) return std::nullopt;
  const auto oldest = oldest_that_serves();
  return oldest && oldest->cluster < claim().cluster ? oldest : std::nullopt;
}

void ViewDriver::look_at_clusters(ProcessContext& context) {
  if (!uses_voters()) return;
  if (const auto oldest = oldest_that_serves()) core_->meet(claims_.at(oldest->member));
  NodeSet foreign;
  for (const auto& [node, theirs] : claims_) {
    if (!std::ranges::binary_search(ring_.nodes(), node, precedes)) continue;
    core_->meet(theirs);
    if (kinship_of(node) != Kinship::foreign || !ring_.is_up(node)) continue;
    foreign.insert(node);
    // Its own side tells of a younger cluster, and ClusterMerge of an older one that serves.
    if (theirs.cluster < claim().cluster && !older_cluster() && !foreign_.contains(node))
      context.log(
          LogLevel::warning,
          to_text(node, 100) +
              " belongs to another cluster, which is older and has no "
              "quorum. Its states will prevail if it gets one. If it is obsolete, stop that "
              "node and delete its data directory");
  }
  foreign_ = std::move(foreign);
}

void ViewDriver::tell_claim(ProcessContext& context, const Term& node) const {
  context.send_noconnect(
      tuple(kPeerName, node),
      peer_message(context.self(), tuple(atom("cluster"), to_term(told_claim_))));
}

// The others hear of this member's cluster before they get any data of it.
void ViewDriver::announce_claim(ProcessContext& context) {
  if (std::exchange(told_claim_, claim()) == claim()) return;
  for (const auto& [node, theirs] : claims_) tell_claim(context, node);
  for (const auto& [node, theirs] : claims_) stores_.lists.look_at(context, node);
  stores_.records.ring_changed(context);
}

Result<bool> ViewDriver::note_claim(const Term& node, const Term& term) {
  try {
    claims_.insert_or_assign(node, read_cluster_claim(term));
  } catch (const BadTerm& error) { return Error{std::string("cluster: ") + error.what()}; }
  return true;
}

void ViewDriver::set_yielding(ProcessContext& context, bool yields) {
  is_yielding_ = yields;
  // A member whose children have stopped must not be taken for one that continues.
  if (yields) fence(context);
  else context.send(kPeerName, atom("$announce"));
  look(context);
}

void ViewDriver::become_learner_of(ProcessContext& context, ClusterId cluster) {
  core_->become_learner_of(cluster);
  began_without_data_ = true;
  forget_kept_view();
  look(context);
  tell_everybody(context);
}

}  // namespace supervisorring
