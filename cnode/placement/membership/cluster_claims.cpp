#include "placement/membership/cluster_claims.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"
#include "cluster/member/nano_ring.h"

namespace supervisorring {

namespace {

std::optional<ClusterClaims::OtherCluster> oldest_cluster_among(
    const std::map<Term, ClusterClaim, Precedes>& claims, const auto& counts) {
  std::optional<ClusterClaims::OtherCluster> oldest;
  for (const auto& [node, theirs] : claims)
    if (counts(node, theirs) && (!oldest || theirs.cluster < oldest->cluster))
      oldest = {theirs.cluster, node};
  return oldest;
}

}  // namespace

NodeSet removed_members(const MemberSettings& settings, const ClusterIdentity& identity) {
  NodeSet removed;
  const Membership* const gossip =
      settings.nano_ring != nullptr ? settings.nano_ring->membership() : nullptr;
  if (gossip == nullptr || !identity.uses_voters()) return removed;

  for (const auto& [node, stamps] : gossip->node_set().entries())
    if (!stamps.is_member()) removed.insert(node);
  return removed;
}

// ---- this member's claim ---------------------------------------------------------------------

ClusterClaim ClusterClaims::own() const {
  ClusterClaim claim = identity_.claim();
  claim.has_rival = has_rival_;
  return claim;
}

bool ClusterClaims::has_new_parent() const {
  const ViewRecord& record = identity_.record();
  return record.lineage.has_parent() && record.cluster != announced_.cluster;
}

bool ClusterClaims::announce(ProcessContext& context) {
  if (is_announced()) return false;
  announced_ = own();
  for (const Term& node : nodes()) send_to(context, node);
  return true;
}

void ClusterClaims::repeat_to(ProcessContext& context, const Term& node) const {
  if (announced_ != ClusterClaim{}) send_to(context, node);
}

void ClusterClaims::send_to(ProcessContext& context, const Term& node) const {
  send_to_peer(context, node, tuple(atom("cluster"), to_term(announced_)));
}

SignsOfLife ClusterClaims::signs_of_life() const {
  return {.voters = identity_.voters(),
          .removed = removed_members(settings_, identity_),
          .serves_since = service_age_.since()};
}

// ---- inputs ----------------------------------------------------------------------------------

std::optional<Term::Pair> ClusterClaims::entry() const {
  return Term::Pair{atom("lineage"), to_term(own())};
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
  refused_.erase(node);
}

Sharing ClusterClaims::sharing_with(const Term& node) {
  // While this cluster has a rival, it takes in no new member, which could belong to either.
  const bool is_newcomer = has_rival_ && of(node).cluster == ClusterId::none;
  if (claims_.contains(node) && (is_newcomer || stay_apart(identity_, node, of(node)))) {
    refused_.insert(node);
    if (!mutated(Mutation::shared_gossip)) return Sharing::never;
  }

  // Until its hello has come, the node may be of any cluster.
  const PeerInfo* const peer = peers_.find(node);
  const bool is_known = node == ring_.self() || (peer != nullptr && (peer->hello || peer->legacy));
  return is_known || own().cluster == ClusterId::none ? Sharing::yes : Sharing::not_yet;
}

void ClusterClaims::refresh(ProcessContext& context) {
  const bool is_undecided = std::ranges::any_of(nodes(), [this](const Term& node) {
    return is_deterred(identity_, of(node)) && (ring_.is_member(node) || refused_.contains(node));
  });
  identity_.set_undecided(is_undecided);
  service_age_.observe(own(), claims_, context.time().wall);

  // A member without voters has no cluster from which another could differ.
  if (!identity_.uses_voters()) {
    foreign_.clear();
    has_rival_ = false;
    return;
  }
  if (!is_undecided) pass_claims_to_identity();

  NodeSet foreign;
  for (const Term& node : nodes()) {
    if (!concerns_this_ring(node) || kinship_of(node) != Kinship::foreign) continue;
    foreign.insert(node);
    if (!foreign_.contains(node)) warn_of(context, node);
  }
  foreign_ = std::move(foreign);
  has_rival_ = !unrelated().empty();
}

void ClusterClaims::pass_claims_to_identity() {
  // A new member joins the first cluster that it is given, and the others would merge into this.
  if (const auto oldest = oldest_that_serves()) identity_.meet(of(oldest->member));
  for (const auto& [node, theirs] : claims_)
    if (ring_.is_member(node)) identity_.meet(theirs);

  // The members of its own cluster come first, since they may know that it has outlived another.
  const ClusterId cluster = identity_.record().cluster;
  for (const ClusterClaim& theirs : std::views::values(claims_))
    if (theirs.cluster == cluster) identity_.meet(theirs.lineage, {});
  for (const ClusterClaim& theirs : std::views::values(claims_))
    if (theirs.cluster != cluster && theirs.lineage.has_parent())
      identity_.meet(theirs.lineage, signs_of_life());
}

// The rings of several applications may share a network of Erlang nodes.
bool ClusterClaims::concerns_this_ring(const Term& node) const {
  const ViewRecord& record = identity_.record();
  return (ring_.is_member(node) && ring_.is_up(node)) || refused_.contains(node) ||
         record.lineage.overrules(of(node).cluster) || of(node).lineage.overrules(record.cluster);
}

void ClusterClaims::warn_of(ProcessContext& context, const Term& node) const {
  using enum ClusterIdentity::State;
  const ClusterClaim& theirs = of(node);
  const Lineage& lineage = identity_.record().lineage;
  // The member that goes over to the other cluster, or gives way to it, logs that itself.
  const bool is_passing = cluster_to_join() || identity_.state() == superseded ||
                          identity_.state() == undecided || theirs.cluster == ClusterId::none ||
                          lineage.overrules(theirs.cluster) || lineage.parent == theirs.cluster;
  if (is_passing) return;

  const std::string name = to_text(node, 100);
  if (!may_merge(identity_, theirs))
    context.log(LogLevel::warning, name +
                                       " belongs to another cluster. The two share no data, "
                                       "since only clusters that found themselves merge");
  else if (theirs.cluster < own().cluster && !theirs.is_empty)
    context.log(LogLevel::warning,
                name +
                    " belongs to another cluster, which is older and has no quorum. Its states "
                    "will prevail if it gets one. They are not served until then. If they are "
                    "obsolete, stop that node");
}

// ---- one node --------------------------------------------------------------------------------

const ClusterClaim& ClusterClaims::of(const Term& node) const {
  static const ClusterClaim kNoClaim;
  const auto found = claims_.find(node);
  return found == claims_.end() ? kNoClaim : found->second;
}

Kinship ClusterClaims::kinship_of(const Term& node) const {
  return node == ring_.self() ? Kinship::same : kinship_with(identity_, node, of(node));
}

bool ClusterClaims::stays_apart(const Term& node) const {
  return foreign_.contains(node) && !may_merge(identity_, of(node));
}

bool ClusterClaims::is_serving_sibling(const Term& node) const {
  return of(node).stage == ClusterClaim::Stage::serves &&
         of(node).cluster == identity_.record().cluster;
}

// ---- all nodes -------------------------------------------------------------------------------

NodeSet ClusterClaims::unrelated() const {
  using enum ClusterClaim::Stage;
  NodeSet members;
  if (foreign_.empty() || own().stage == yields) return members;

  for (const auto& [node, theirs] : claims_)
    if (stays_apart(node) && theirs.stage != yields) members.insert(node);
  return members;
}

bool ClusterClaims::knows_other_cluster() const {
  return std::ranges::any_of(
      nodes(), [this](const Term& node) { return kinship_of(node) == Kinship::foreign; });
}

bool ClusterClaims::knows_voter() const {
  using enum ClusterClaim::Stage;
  const ClusterId cluster = own().cluster;
  return std::ranges::any_of(std::views::values(claims_), [cluster](const ClusterClaim& theirs) {
    return theirs.cluster == cluster && (theirs.stage == has_voters || theirs.stage == serves);
  });
}

bool ClusterClaims::has_serving_sibling() const {
  return std::ranges::any_of(ring_.up(),
                             [this](const Term& node) { return is_serving_sibling(node); });
}

std::optional<ClusterClaims::OtherCluster> ClusterClaims::oldest_that_serves() const {
  return oldest_cluster_among(claims_, [this](const Term& node, const ClusterClaim& theirs) {
    return theirs.stage == ClusterClaim::Stage::serves && ring_.is_up(node);
  });
}

std::optional<ClusterClaims::OtherCluster> ClusterClaims::cluster_to_join() const {
  if (identity_.facts().situation.is_beside_legacy || !ring_.is_up(ring_.self()))
    return std::nullopt;

  const auto has_data_of_ours = [this](const ClusterClaim& theirs) {
    return theirs.cluster == identity_.record().cluster && !theirs.is_empty;
  };
  const SiblingHasData sibling{std::ranges::any_of(std::views::values(claims_), has_data_of_ours)};

  return oldest_cluster_among(claims_, [&](const Term& node, const ClusterClaim& theirs) {
    const bool has_met = ring_.is_up(node) || refused_.contains(node);
    return has_met && has_to_join(identity_, theirs, sibling);
  });
}

// A younger member may have learnt of this one first, and yield before it counts as up here.
bool ClusterClaims::expects_states() const {
  using enum ClusterClaim::Stage;
  const ClusterClaim ours = own();
  if (ours.cluster == ClusterId::none) return false;

  return std::ranges::any_of(claims_, [&](const auto& each) {
    const auto& [node, theirs] = each;
    if (theirs.cluster <= ours.cluster || !may_merge(identity_, theirs)) return false;
    return theirs.stage == yields || (ours.stage == serves && foreign_.contains(node));
  });
}

}  // namespace supervisorring
