#include "placement/membership/majorities.h"

#include "cluster/member/nano_ring.h"
#include "placement/owners/owner_resolver.h"

namespace supervisorring {

namespace {

Majority majority_of(const Voters& voters, const NodeSet& present) {
  return voters.has_quorum(present) ? Majority::present : Majority::absent;
}

}  // namespace

// ---- counting --------------------------------------------------------------------------------

NodeSet Majorities::present() const {
  NodeSet nodes = parts_.identity.uses_voters() ? parts_.views.candidates() : NodeSet{ring_.self()};
  for (const Term& node : ring_.up())
    if (!parts_.view_peers.is_apart(node)) nodes.insert(node);
  return nodes;
}

bool Majorities::has_quorum() const {
  return !voters().exist() || voters().has_quorum(parts_.views.candidates());
}

Voters Majorities::voters_beside_database() const {
  return parts_.electorate.electorate().voters_among(departures_.electorate(), parts_.views.view());
}

std::size_t Majorities::cluster_size() const {
  return std::max(parts_.settings.cluster_size(parts_.identity.policy()), voters().cluster_size);
}

Majority Majorities::majority() const {
  const ClusterIdentity& identity = parts_.identity;
  if (identity.policy() != PartitionPolicy::quorum) return Majority::by_gossip;
  if (parts_.view_peers.has_legacy()) return majority_beside_legacy();
  if (identity.gives_way()) return Majority::absent;
  if (voters().exist()) return majority_of(voters(), present());

  // A new member holds no child, and must be able to join the cluster that it has found.
  if (identity.state() == ClusterIdentity::State::undecided ||
      (identity.uses_voters() && parts_.claims.oldest_that_serves()))
    return Majority::present;
  // Gossip would also count the names of former members.
  if (!identity.founders().empty()) return majority_of({.current = identity.founders()}, present());
  return identity.uses_voters() ? Majority::by_gossip : majority_beside_database();
}

// A database fences by itself. So there a side only has to give way to a larger one.
Majority Majorities::majority_beside_database() const {
  const NodeSet up = present();
  const Voters recent = voters_beside_database();
  if (recent.has_quorum(up) && 2 * up.size() > recent.least()) return Majority::present;

  const NodeSet all = without({ring_.nodes().begin(), ring_.nodes().end()}, stopped_names());
  return majority_of(parts_.electorate.electorate().voters_among(all, parts_.views.view()), up);
}

NodeSet Majorities::stopped_names() const {
  NodeSet names;
  for (const Term& node : ring_.nodes())
    if (!ring_.is_up(node) && parts_.peers.stops_gracefully(node)) names.insert(node);
  return names;
}

// Nothing fences here, so only a C node that has said so loses its vote.
Majority Majorities::majority_beside_legacy() const {
  Electorate electorate = parts_.electorate.electorate();
  const NodeSet nodes(ring_.nodes().begin(), ring_.nodes().end());
  for (const Term& node : nodes)
    if (!electorate.knows(node)) electorate.set(node, {Electorate::Kind::beam});

  const Voters all = electorate.voters_among(nodes);
  if (all.current == nodes && all.tie_breaker.is_nil()) return Majority::by_gossip;
  return majority_of(all, {ring_.up().begin(), ring_.up().end()});
}

// ---- this member's vote ----------------------------------------------------------------------

bool Majorities::awaits_vote() const {
  return parts_.views.view() != nullptr && voters().exist() && !parts_.views.is_admitted();
}

bool Majorities::leaves_for_good() const {
  return parts_.settings.nano_ring != nullptr && parts_.settings.nano_ring->forgets();
}

Stopping Majorities::stopping() const {
  if (!ring_.leaving()) return Stopping::no;
  const NanoRing* const gossip = parts_.settings.nano_ring;
  return gossip != nullptr && gossip->has_failed() ? Stopping::after_fault : Stopping::gracefully;
}

// The time without a quorum does not count, since no stopped voter could have come back in it.
bool Majorities::age_marks(Instant now) {
  if (marks_ != voters().marks || !has_quorum()) {
    marks_ = voters().marks;
    marks_since_ = now;
  }

  const VoterMarks overdue = now - marks_since_ >= kVoterMarksLast ? marks_ : VoterMarks{};
  return std::exchange(overdue_marks_, overdue) != overdue;
}

bool Majorities::is_needed_as_voter() const {
  const Views& views = parts_.views;
  const View* const view = views.view();
  if (view == nullptr || !voters().exist() || !ring_.leaving() || !views.refusal().empty())
    return false;
  if (view->members.size() == 1 || !has_quorum() || ring_.minority()) return false;

  const bool votes = voters().includes(ring_.self());
  if (leaves_for_good()) return votes || voters().changing();
  // Whether it keeps its vote is settled by a view that knows of its stop.
  if (!votes) return views.phase() == Views::Phase::installed;
  return voters().changing() || !views.progress().is_stable;
}

// ---- the gossip ------------------------------------------------------------------------------

void Majorities::observe_departures(Instant now) {
  NodeSet up(ring_.up().begin(), ring_.up().end()), left;
  up.insert(ring_.self());
  up.insert(ring_.hidden().begin(), ring_.hidden().end());
  if (ring_.up() != ring_.nodes())
    for (const Term& node : ring_.nodes())
      if (parts_.peers.has_left(node)) left.insert(node);
  departures_.observe({ring_.nodes().begin(), ring_.nodes().end()}, up, left, now);
}

void Majorities::announce(ProcessContext& context) {
  NanoRing* const gossip = parts_.settings.nano_ring;
  if (parts_.identity.policy() != PartitionPolicy::quorum || gossip == nullptr ||
      !(ring_.is_up(ring_.self()) || ring_.leaving()))
    return;
  if (const Majority now = majority(); std::exchange(announced_, now) != now)
    gossip->input(context, [now](Membership& core, Time) { core.majority_is(now); });
}

void Majorities::forget_departed(ProcessContext& context, const OwnerResolver& resolver) {
  NanoRing* const gossip = parts_.settings.nano_ring;
  if (gossip == nullptr || !ring_.settled() || !parts_.claims.foreign().empty()) return;
  departures_.confirm_majority(context.time().now);
  if (ring_.up() == ring_.nodes()) return;

  // A C node beside a database may not have been told the cluster's size.
  const std::size_t size = cluster_size() > 0 ? cluster_size() : voters().current.size();
  if (size == 0 && *parts_.views.candidates().begin() != ring_.self()) return;

  NodeSet kept = parts_.views.view()->nodes();
  for (const Term& node : ring_.nodes())
    if (voters().includes(node) || parts_.view_peers.knows_views(node)) kept.insert(node);
  NodeSet gone = departures_.gone(kept, size, context.time().now);
  // Beside a database the names take the place of the voters, and later members would count these.
  if (parts_.identity.policy() == PartitionPolicy::quorum && parts_.settings.has_database &&
      size == 0)
    gone.merge(without(stopped_names(), kept));
  if (gone.empty() || !resolver.all_are_ours()) return;

  const Term message = tuple(atom("departed"), to_term(gone));
  for (const Term& node : parts_.claims.nodes())
    if (ring_.is_up(node)) send_to_peer(context, node, message);
  gossip->forget_departed(context, {gone.begin(), gone.end()});
}

void Majorities::remove(ProcessContext& context, const Term& node) const {
  if (ring_.is_up(node)) return;
  parts_.settings.nano_ring->input(
      context, [node](Membership& core, Time now) { core.remove_member(node, now); });
}

// The claim of a member that has gone silent lasts as long as its connection, and proves nothing.
Term Majorities::serving_behind_broken_link() const {
  for (const Term& node : ring_.hidden())
    if (ring_.minority() && parts_.claims.is_serving_sibling(node)) return node;
  return {};
}

}  // namespace supervisorring
