#include "placement/membership/cluster_claims.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"

namespace supervisorring {

void ClusterClaims::start(Views& core) {
  core_ = &core;
  announced_ = claim();
}

ClusterClaim ClusterClaims::claim() const {
  ClusterClaim own = core_ ? core_->claim() : ClusterClaim{};
  if (is_yielding_ || is_undecided_) own.stage = ClusterClaim::Stage::yields;
  own.has_rival = has_rival_;
  own.is_empty = is_empty_ && own.cluster != ClusterId::none;
  return own;
}

bool ClusterClaims::has_new_parent() const {
  const ViewRecord& record = core_->record();
  return record.lineage.has_parent() && record.cluster != announced_.cluster;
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
  send_to_peer(context, node, tuple(atom("cluster"), to_term(announced_)));
}

std::optional<Term::Pair> ClusterClaims::entry() const {
  return Term::Pair{atom("lineage"), to_term(claim())};
}

Result<bool> ClusterClaims::on_hello(ProcessContext& /*context*/, const Term& node,
                                     const Term& entries) {
  const Term* const claim = entries.find("lineage");
  if (claim == nullptr) return Error{"the entry lineage is missing"};
  return on_claim(node, *claim);
}

Result<bool> ClusterClaims::on_claim(const Term& node, const Term& term) {
  try {
    claims_.insert_or_assign(node, read_cluster_claim(term));
  } catch (const BadTerm& error) { return Error{std::string("cluster: ") + error.what()}; }
  return true;
}

void ClusterClaims::forget(const Term& node) {
  claims_.erase(node);
  met_.erase(node);
}

bool ClusterClaims::refuses_gossip(const Term& node) {
  if (!claims_.contains(node) || !stays_apart(node, claims_.at(node))) return false;
  met_.insert(node);
  return !mutated(Mutation::shared_gossip);
}

bool ClusterClaims::stays_apart(const Term& node, const ClusterClaim& theirs) const {
  if (core_ == nullptr || legacy_.any()) return false;
  const ClusterId own = core_->record().cluster;
  return deters(theirs) || (has_rival_ && theirs.cluster == ClusterId::none) ||
         (settings_.uses_voters() && own != ClusterId::none && theirs.cluster != ClusterId::none &&
          theirs.cluster != own && !may_merge_with(node) && !is_about_to_follow(node, theirs));
}

void ClusterClaims::refresh(ProcessContext& context, const SharedFunction<NodeSet()>& removed) {
  has_rival_ = has_rival_ && settings_.uses_voters();
  is_undecided_ = std::ranges::any_of(claims_, [this](const auto& each) {
    return deters(each.second) && (ring_.is_member(each.first) || met_.contains(each.first));
  });
  service_age_.observe(claim(), claims_, context.time().wall);
  if (!settings_.uses_voters()) return;
  if (!is_undecided_) pass_claims_to_core(removed);

  NodeSet foreign;
  const ViewRecord& own = core_->record();
  for (const auto& [node, theirs] : claims_) {
    // Separate rings may share a network of Erlang nodes, and have nothing to do with each other.
    const bool concerns = met_.contains(node) || own.lineage.overrules(theirs.cluster) ||
                          theirs.lineage.overrules(own.cluster) ||
                          (ring_.is_member(node) && ring_.is_up(node));
    if (!concerns || kinship_of(node) != Kinship::foreign) continue;
    foreign.insert(node);
    if (!foreign_.contains(node)) warn_of(context, node, theirs);
  }
  foreign_ = std::move(foreign);
  has_rival_ = !unrelated().empty();
}

void ClusterClaims::pass_claims_to_core(const SharedFunction<NodeSet()>& removed) {
  if (const auto oldest = oldest_that_serves()) core_->meet(claims_.at(oldest->member));
  for (const auto& [node, theirs] : claims_)
    if (ring_.is_member(node)) core_->meet(theirs);

  // A member of its own cluster may know that this has outlived the other.
  const ClusterId own = core_->record().cluster;
  for (const auto& [node, theirs] : claims_)
    if (theirs.cluster == own) core_->meet(theirs.lineage, {});
  for (const auto& [node, theirs] : claims_)
    if (theirs.cluster != own && theirs.lineage.has_parent())
      core_->meet(theirs.lineage, {core_->voters(), removed(), service_age_.since()});
}

// A member with voters and no cluster is in the middle of a founding, so it has chosen.
bool ClusterClaims::deters(const ClusterClaim& theirs) const {
  return theirs.has_rival && core_ != nullptr && core_->record().cluster == ClusterId::none &&
         !core_->voters().exist() && !mutated(Mutation::join_either);
}

// A member that yields, or is undecided, is on its way into one of the clusters.
NodeSet ClusterClaims::unrelated() const {
  NodeSet nodes;
  if (is_yielding_ || is_undecided_) return nodes;

  for (const auto& [node, theirs] : claims_)
    if (foreign_.contains(node) && theirs.stage != ClusterClaim::Stage::yields &&
        !may_merge_with(node))
      nodes.insert(node);
  return nodes;
}

// Its own side tells of a younger cluster that merges, and ClusterMerge of one that is joined.
void ClusterClaims::warn_of(ProcessContext& context, const Term& node,
                            const ClusterClaim& theirs) const {
  const Lineage& lineage = core_->record().lineage;
  if (older_cluster() || core_->is_superseded() || lineage.overrules(theirs.cluster) ||
      lineage.parent == theirs.cluster || is_undecided_ || theirs.cluster == ClusterId::none)
    return;

  if (!may_merge_with(node))
    context.log(LogLevel::warning,
                to_text(node, 100) +
                    " belongs to another cluster. The two share no data, since one of them was "
                    "bootstrapped, recovered or restored");
  else if (theirs.cluster < claim().cluster)
    context.log(LogLevel::warning,
                to_text(node, 100) +
                    " belongs to another cluster, which is older and has no "
                    "quorum. Its states will prevail if it gets one. They are not served "
                    "until then. If they are obsolete, stop that node");
}

bool ClusterClaims::may_merge_with(const Term& node) const {
  if (mutated(Mutation::merge_superseded) || mutated(Mutation::merge_unrelated)) return true;
  const auto found = claims_.find(node);
  return !core_->record().lineage.exists() &&
         (found == claims_.end() || !found->second.lineage.exists());
}

// The members of a cluster's first view get its id one after the other.
bool ClusterClaims::is_about_to_follow(const Term& node, const ClusterClaim& theirs) const {
  const Lineage& lineage = core_->record().lineage;
  return theirs.cluster == lineage.parent && lineage.heirs.contains(node) &&
         core_->promised() == lineage.first_view && core_->phase() != Views::Phase::active;
}

// Beside a legacy member there are no views, so nobody is kept apart.
Kinship ClusterClaims::kinship_of(const Term& node) const {
  if (node == ring_.self()) return Kinship::same;
  if (is_yielding_ || is_undecided_) return Kinship::foreign;
  const auto found = claims_.find(node);
  if (found == claims_.end()) return Kinship::same;

  const ClusterClaim& theirs = found->second;
  if (theirs.stage == ClusterClaim::Stage::yields || deters(theirs)) return Kinship::foreign;
  const ClusterId own = core_ ? core_->record().cluster : ClusterId::none;
  if (!settings_.uses_voters() || theirs.cluster == ClusterId::none || theirs.cluster == own ||
      legacy_.any())
    return Kinship::same;
  if (own == ClusterId::none) return Kinship::undecided;
  return is_about_to_follow(node, theirs) ? Kinship::same : Kinship::foreign;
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
    if (own.cluster == ClusterId::none || theirs.cluster <= own.cluster || !may_merge_with(node))
      return false;
    return theirs.stage == yields || (own.stage == serves && foreign_.contains(node));
  });
}

bool ClusterClaims::knows_other_cluster() const {
  return std::ranges::any_of(
      nodes(), [this](const Term& node) { return kinship_of(node) == Kinship::foreign; });
}

bool ClusterClaims::knows_voter() const {
  using enum ClusterClaim::Stage;
  return std::ranges::any_of(std::views::values(claims_), [own = claim()](const auto& theirs) {
    return theirs.cluster == own.cluster && (theirs.stage == has_voters || theirs.stage == serves);
  });
}

bool ClusterClaims::is_serving_sibling(const Term& node) const {
  const auto found = claims_.find(node);
  return found != claims_.end() && found->second.cluster == core_->record().cluster &&
         found->second.stage == ClusterClaim::Stage::serves;
}

bool ClusterClaims::has_serving_sibling() const {
  return std::ranges::any_of(ring_.up(),
                             [this](const Term& node) { return is_serving_sibling(node); });
}

std::optional<ClusterClaims::OtherCluster> ClusterClaims::older_cluster() const {
  if (!settings_.uses_voters() || legacy_.any() || !ring_.is_up(ring_.self())) return std::nullopt;
  std::optional<OtherCluster> oldest;
  for (const auto& [node, theirs] : claims_)
    if (yields_to(node, theirs) && (!oldest || theirs.cluster < oldest->cluster))
      oldest = {theirs.cluster, node};
  return oldest;
}

bool ClusterClaims::yields_to(const Term& node, const ClusterClaim& theirs) const {
  const ViewRecord& own = core_->record();
  if (theirs.stage != ClusterClaim::Stage::serves || !(ring_.is_up(node) || met_.contains(node)) ||
      own.cluster == ClusterId::none || theirs.cluster == own.cluster)
    return false;
  if (may_merge_with(node)) return theirs.cluster < own.cluster;

  // A member that has not been active may only lack a copy of its cluster's data.
  if (!is_empty_ || !core_->has_been_active() || own.lineage.has_parent()) return false;
  // Two empty clusters must not join each other.
  return theirs.cluster < own.cluster || (!own.lineage.exists() && !theirs.is_empty);
}

}  // namespace supervisorring
