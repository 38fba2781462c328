// The part of ViewDriver that tells the gossip who is a minority, and which names are gone.
#include <algorithm>

#include "cluster/gossip/partition.h"
#include "cluster/member/nano_ring.h"
#include "cluster/member/requests.h"
#include "placement/owners/electorate_topic.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/view_driver.h"
#include "storage/stores.h"

namespace supervisorring {

NodeSet ViewDriver::present() const {
  NodeSet nodes = uses_voters() ? core_->candidates() : NodeSet{ring_.self()};
  for (const Term& node : ring_.up())
    if (!is_apart(node)) nodes.insert(node);
  return nodes;
}

// A database fences by itself. So there a side only has to give way to a larger one.
Majority ViewDriver::majority() const {
  if (settings_.partitions != PartitionPolicy::quorum) return Majority::by_gossip;
  if (has_older_members()) return majority_beside_older_members();
  if (is_yielding_) return Majority::absent;
  const NodeSet up = present();
  if (voters().exist()) return voters().has_quorum(up) ? Majority::present : Majority::absent;
  if (uses_voters()) return oldest_that_serves() ? Majority::present : Majority::by_gossip;
  const Electorate electorate = electorate_.electorate();
  const Voters recent = electorate.voters_among(departures_.electorate());
  if (recent.has_quorum(up) && 2 * up.size() > recent.least()) return Majority::present;
  const Voters all = electorate.voters_among({ring_.nodes().begin(), ring_.nodes().end()});
  return all.has_quorum(up) ? Majority::present : Majority::absent;
}

// Nothing fences here, so only a C node that has said so loses its vote.
Majority ViewDriver::majority_beside_older_members() const {
  using enum Electorate::Kind;
  Electorate electorate = electorate_.electorate();
  const NodeSet nodes(ring_.nodes().begin(), ring_.nodes().end());
  for (const Term& node : nodes)
    if (!electorate.knows(node)) electorate.set(node, {beam});
  const Voters voters = electorate.voters_among(nodes);
  if (voters.current == nodes && voters.tie_breaker.is_nil()) return Majority::by_gossip;
  return voters.has_quorum({ring_.up().begin(), ring_.up().end()}) ? Majority::present
                                                                   : Majority::absent;
}

std::size_t ViewDriver::cluster_size() const {
  return std::max(settings_.cluster_size, voters().cluster_size);
}

void ViewDriver::look_at_departures(Instant now) {
  NodeSet up(ring_.up().begin(), ring_.up().end()), left;
  up.insert(ring_.self());
  if (ring_.up() != ring_.nodes())
    for (const Term& node : ring_.nodes())
      if (peers_.has_left(node)) left.insert(node);
  departures_.observe({ring_.nodes().begin(), ring_.nodes().end()}, up, left, now);
}

void ViewDriver::announce_majority(ProcessContext& context) {
  if (settings_.partitions != PartitionPolicy::quorum || settings_.nano_ring == nullptr ||
      !(ring_.is_up(ring_.self()) || ring_.leaving()))
    return;
  if (const Majority now = majority(); std::exchange(told_majority_, now) != now)
    settings_.nano_ring->majority_is(context, now);
}

NodeSet ViewDriver::removed_members() const {
  NodeSet removed;
  const Membership* const gossip =
      settings_.nano_ring != nullptr ? settings_.nano_ring->membership() : nullptr;
  if (gossip != nullptr && uses_voters())
    for (const auto& [node, stamps] : gossip->node_set().entries())
      if (!stamps.is_member()) removed.insert(node);
  return removed;
}

bool ViewDriver::awaits_vote() const {
  return view() != nullptr && voters().exist() && !core_->is_admitted();
}

void ViewDriver::sweep(ProcessContext& context) {
  const auto is_forgotten = [this](const Term& node) {
    return !knows_views(node) && !std::ranges::binary_search(ring_.nodes(), node, precedes);
  };
  if (said_hello_.size() > incarnations_.size()) std::erase_if(said_hello_, is_forgotten);
  if (settings_.nano_ring == nullptr || !ring_.settled() || !is_active() || !foreign_.empty())
    return;
  departures_.confirm_majority(context.time().now);
  if (ring_.up() == ring_.nodes()) return;
  // A C node beside a database may not have been told the cluster's size.
  if (cluster_size() == 0 && core_->leader() != ring_.self()) return;
  NodeSet kept = view()->nodes();
  for (const Term& node : ring_.nodes())
    if (voters().includes(node) || knows_views(node)) kept.insert(node);
  const NodeSet gone = departures_.gone(kept, cluster_size(), context.time().now);
  if (gone.empty() || !resolver_.all_are_ours()) return;
  const Term message = peer_message(context.self(), tuple(atom("departed"), to_term(gone)));
  for (const auto& [node, theirs] : claims_)
    if (ring_.is_up(node)) context.send_noconnect(tuple(kPeerName, node), message);
  settings_.nano_ring->forget_departed(context, {gone.begin(), gone.end()});
}

std::optional<Error> ViewDriver::remove_voter(ProcessContext& context, const Term& node) {
  if (!uses_voters() || has_older_members()) return std::nullopt;
  if (!takes_part())
    return Error{"this node has not joined the ring with all of its data: ask a member that has"};
  peer_box_.put(context, [this, node](ProcessContext& own) {
    core_->remove_voter(node);
    perform(own);
  });
  return std::nullopt;
}

void ViewDriver::bootstrap(ProcessContext& context) {
  settings_.nano_ring->found(context);
  peer_box_.put(context, [this](ProcessContext& own) {
    core_->bootstrap();
    perform(own);
  });
}

}  // namespace supervisorring
