#include "placement/legacy/legacy_detector.h"

#include <algorithm>

namespace supervisorring {

void LegacyDetector::on_hello(const Term& node) {
  if (said_hello_.size() < kMaxRemembered) said_hello_.insert(node);
}

bool LegacyDetector::refresh(const Facts& facts, Instant now) {
  std::erase_if(silent_since_, [&](const auto& each) {
    return !ring_.is_up(each.first) || facts.incarnations.contains(each.first);
  });
  NodeSet legacy;
  for (const Term& node : ring_.up()) {
    if (facts.incarnations.contains(node)) continue;
    silent_since_.try_emplace(node, now);
    if (is_legacy(node, facts, now)) legacy.insert(node);
  }

  const bool has_changed = legacy.empty() != up_.empty();
  up_ = std::move(legacy);
  return has_changed;
}

bool LegacyDetector::is_legacy(const Term& node, const Facts& facts, Instant now) const {
  if (node == ring_.self() || facts.has_database || facts.apart.contains(node)) return false;
  const PeerInfo* const peer = peers_.find(node);
  if (!peer || !(peer->hello || peer->legacy)) return up_.contains(node);
  const bool is_ours = said_hello_.contains(node) || facts.voters.contains(node) ||
                       (facts.view && facts.view->find(node));
  if (peer->hello || peer->has_no_such_process)
    return peer->hello || !is_ours || now - peer->since >= kBootingIsNotLegacy;
  return up_.contains(node) ||
         (!is_ours && now - std::max(peer->since, silent_since_.at(node)) >= kBootingIsNotLegacy);
}

void LegacyDetector::prune(const Incarnations& incarnations) {
  if (said_hello_.size() <= incarnations.size()) return;
  std::erase_if(said_hello_, [&](const Term& node) {
    return !incarnations.contains(node) && !ring_.is_member(node);
  });
}

}  // namespace supervisorring
