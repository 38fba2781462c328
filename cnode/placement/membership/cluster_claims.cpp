#include "placement/membership/cluster_claims.h"

#include <algorithm>

#include "cluster/member/requests.h"

namespace supervisorring {

void ClusterClaims::start(Views& core) {
  core_ = &core;
  announced_ = claim();
}

ClusterClaim ClusterClaims::claim() const {
  ClusterClaim own = core_ ? core_->claim() : ClusterClaim{};
  if (is_yielding_) own.stage = ClusterClaim::Stage::yields;
  return own;
}

bool ClusterClaims::announce(ProcessContext& context) {
  if (is_announced()) return false;
  announced_ = claim();
  for (const Term& node : nodes()) send_to(context, node);
  return true;
}

void ClusterClaims::repeat_to(ProcessContext& context, const Term& node) const {
  if (announced_ != ClusterClaim{}) send_to(context, node);
}

void ClusterClaims::send_to(ProcessContext& context, const Term& node) const {
  context.send_noconnect(tuple(kPeerName, node),
                         peer_message(context.self(), tuple(atom("cluster"), to_term(announced_))));
}

Result<bool> ClusterClaims::on_claim(const Term& node, const Term& term) {
  try {
    claims_.insert_or_assign(node, read_cluster_claim(term));
  } catch (const BadTerm& error) { return Error{std::string("cluster: ") + error.what()}; }
  return true;
}

void ClusterClaims::refresh(ProcessContext& context) {
  if (!settings_.uses_voters()) return;
  if (const auto oldest = oldest_that_serves()) core_->meet(claims_.at(oldest->member));
  NodeSet foreign;
  for (const auto& [node, theirs] : claims_) {
    if (!std::ranges::binary_search(ring_.nodes(), node, precedes)) continue;
    core_->meet(theirs);
    if (kinship_of(node) != Kinship::foreign || !ring_.is_up(node)) continue;
    foreign.insert(node);
    // Its own side tells of a younger cluster, and ClusterMerge of an older one that serves.
    if (theirs.cluster < claim().cluster && !older_cluster() && !foreign_.contains(node))
      context.log(LogLevel::warning,
                  to_text(node, 100) +
                      " belongs to another cluster, which is older and has no "
                      "quorum. Its states will prevail if it gets one. They are not served "
                      "until then. If they are obsolete, stop that node");
  }
  foreign_ = std::move(foreign);
}

// Beside a legacy member there are no views, so nobody is kept apart.
Kinship ClusterClaims::kinship_of(const Term& node) const {
  if (node == ring_.self()) return Kinship::same;
  const auto found = claims_.find(node);
  const ClusterClaim theirs = found == claims_.end() ? ClusterClaim{} : found->second;
  if (is_yielding_ || theirs.stage == ClusterClaim::Stage::yields) return Kinship::foreign;
  const ClusterId own = claim().cluster;
  if (!settings_.uses_voters() || theirs.cluster == ClusterId::none || theirs.cluster == own ||
      legacy_.any())
    return Kinship::same;
  return own == ClusterId::none ? Kinship::undecided : Kinship::foreign;
}

std::optional<ClusterClaims::OtherCluster> ClusterClaims::oldest_that_serves() const {
  std::optional<OtherCluster> oldest;
  for (const auto& [node, theirs] : claims_)
    if (theirs.stage == ClusterClaim::Stage::serves && ring_.is_up(node) &&
        (!oldest || theirs.cluster < oldest->cluster))
      oldest = {theirs.cluster, node};
  return oldest;
}

// A younger member may have learnt of this one first, and yield before it counts as up here.
bool ClusterClaims::expects_states() const {
  using enum ClusterClaim::Stage;
  const ClusterClaim own = claim();
  return std::ranges::any_of(claims_, [&](const auto& each) {
    const auto& [node, theirs] = each;
    if (own.cluster == ClusterId::none || theirs.cluster <= own.cluster) return false;
    return theirs.stage == yields || (own.stage == serves && foreign_.contains(node));
  });
}

bool ClusterClaims::knows_other_cluster() const {
  return std::ranges::any_of(
      nodes(), [this](const Term& node) { return kinship_of(node) == Kinship::foreign; });
}

bool ClusterClaims::has_serving_sibling() const {
  return std::ranges::any_of(claims_, [own = claim().cluster, this](const auto& each) {
    const auto& [node, theirs] = each;
    return theirs.cluster == own && theirs.stage == ClusterClaim::Stage::serves &&
           ring_.is_up(node);
  });
}

std::optional<ClusterClaims::OtherCluster> ClusterClaims::older_cluster() const {
  if (!settings_.uses_voters() || legacy_.any() || !ring_.is_up(ring_.self())) return std::nullopt;
  const auto oldest = oldest_that_serves();
  return oldest && oldest->cluster < claim().cluster ? oldest : std::nullopt;
}

}  // namespace supervisorring
