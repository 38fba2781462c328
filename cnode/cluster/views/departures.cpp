#include "cluster/views/departures.h"

#include <algorithm>

namespace supervisorring {

void Departures::observe(const NodeSet& nodes, const NodeSet& up, const NodeSet& left,
                         Instant now) {
  const auto lacks_successor = [](const auto& each) {
    return each.second.cause == Cause::failed_lately && !each.second.is_replaced;
  };
  for (const Term& node : up) {
    if (down_.empty() || up_.contains(node) || down_.contains(node)) continue;
    if (const auto failed = std::ranges::find_if(down_, lacks_successor); failed != down_.end())
      failed->second.is_replaced = true;
  }
  std::erase_if(down_, [&](const auto& each) {
    return up.contains(each.first) || !nodes.contains(each.first);
  });
  for (const Term& node : nodes) {
    if (up.contains(node)) continue;
    const Down first{now, up_.contains(node) ? Cause::failed_lately : Cause::stopped};
    Down& down = down_.try_emplace(node, first).first->second;
    if (left.contains(node)) down.cause = Cause::stopped;
  }
  if (up_ != up) up_ = up;
}

void Departures::confirm_majority(Instant now) {
  for (auto& [node, down] : down_)
    if (down.cause == Cause::failed_lately &&
        (down.is_replaced || now - down.since >= kPartitionShows))
      down.cause = Cause::failed;
}

NodeSet Departures::electorate() const {
  NodeSet nodes = up_;
  for (const auto& [node, down] : down_)
    if (down.cause == Cause::failed_lately) nodes.insert(node);
  return nodes;
}

std::size_t Departures::failures() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      down_, [](const auto& each) { return each.second.cause != Cause::stopped; }));
}

NodeSet Departures::gone(const NodeSet& kept, std::size_t cluster_size, Instant now) const {
  const Duration patience = cluster_size > 0 ? kSurplusIsGone : kMemberIsGone;
  const std::size_t least = cluster_size > 0 ? cluster_size : up_.size() + kKeptDepartures;
  std::multimap<Instant, Term> oldest_first;
  for (const auto& [node, down] : down_)
    if (!kept.contains(node) && now - down.since >= patience)
      oldest_first.emplace(down.since, node);
  NodeSet names;
  for (const auto& [since, node] : oldest_first)
    if (up_.size() + down_.size() - names.size() > least) names.insert(node);
  return names;
}

}  // namespace supervisorring
