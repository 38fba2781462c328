#include "placement/membership/view_peers.h"

#include <algorithm>

#include "cluster/member/node_names.h"
#include "placement/owners/supervisors.h"
#include "storage/stores.h"

namespace supervisorring {

bool ViewPeers::on_hello(const Term& node, const Term* incarnation) {
  if (incarnation == nullptr) {
    incarnations_.erase(node);
    return false;
  }

  legacy_.on_hello(node);
  const auto [known, is_first] = incarnations_.try_emplace(node, *incarnation);
  if (!is_first && std::exchange(known->second, *incarnation) == *incarnation) return false;
  copying_.erase(node);
  return true;
}

void ViewPeers::forget(const Term& node) {
  incarnations_.erase(node);
  copying_.erase(node);
}

void ViewPeers::set_copying(const Term& node, bool copies) {
  if (copies) copying_.insert(node);
  else copying_.erase(node);
}

void ViewPeers::check_stores(ProcessContext& context) {
  NodeSet others;
  for (const Term& node : ring_.up()) {
    const std::string why = stores_->other_store(node);
    if (why.empty()) continue;
    others.insert(node);
    if (peers_.connected.at(node).hello) legacy_.on_hello(node);
    if (!other_stores_.contains(node))
      context.log(LogLevel::error, why + ": they share no children");
  }
  other_stores_ = std::move(others);
}

bool ViewPeers::refresh(ProcessContext& context) {
  check_stores(context);
  const LegacyDetector::Facts facts{.incarnations = incarnations_,
                                    .apart = other_stores_,
                                    .voters = identity_.voters().current,
                                    .view = views_.view(),
                                    .has_database = !stores_->is_embedded()};
  if (!legacy_.refresh(facts, context.time().now)) return false;

  context.log(LogLevel::notice,
              has_legacy() ? "ownership is not recorded while legacy nodes are up: " +
                                 names({legacy_.up().begin(), legacy_.up().end()})
                           : "no legacy node is up, so ownership is recorded from here on");
  return true;
}

Term ViewPeers::incarnation_of(const Term& node) const {
  if (node == ring_.self()) return incarnation_;
  const auto known = incarnations_.find(node);
  return known != incarnations_.end() ? known->second : Term();
}

std::int64_t ViewPeers::new_ring(std::chrono::microseconds wall) const {
  return new_ring_at(wall, static_cast<std::uint64_t>(incarnation_.to_int64()));
}

bool ViewPeers::has_other_policy(const Term& node) const {
  const PeerInfo* const peer = peers_.find(node);
  if (peer == nullptr || !peer->hello || peer->policy() == identity_.policy() ||
      identity_.facts().environment.has_database)
    return false;

  // Beside a legacy member the policies matter only where one of the two has voters to protect.
  if (has_legacy())
    return identity_.voters().exist() || claims_.of(node).stage != ClusterClaim::Stage::unfounded;
  // The members of a view change their policy one after the other.
  return views_.view() == nullptr || views_.view()->find(node) == nullptr;
}

bool ViewPeers::is_apart(const Term& node) const {
  return other_stores_.contains(node) || claims_.foreign().contains(node) || has_other_policy(node);
}

Kinship ViewPeers::kinship_of(const Term& node) const {
  return has_other_policy(node) ? Kinship::foreign : claims_.kinship_of(node);
}

bool ViewPeers::knows_other_store() const {
  return std::ranges::any_of(peers_.connected, [this](const auto& each) {
    return each.second.hello && !stores_->other_store(each.first).empty();
  });
}

Term ViewPeers::proxy(const SupervisorState& sup) const {
  const bool is_active = views_.phase() == Views::Phase::active && !identity_.gives_way();
  if (!stays_out(ring_.self()) || is_active || sup.holds_children()) return {};

  for (const Term& node : ring_.up()) {
    const PeerInfo* const peer = peers_.find(node);
    if (peer != nullptr && peer->hello && peer->hello->runs(sup.name) && !peer->leaving &&
        knows_views(node) && !stays_out(node))
      return node;
  }
  return {};
}

}  // namespace supervisorring
