#include "placement/watches/availability.h"

#include <algorithm>

#include "cluster/views/remedies.h"
#include "storage/stores.h"

namespace supervisorring {

std::string Availability::why_not_joined() const {
  const std::size_t nodes = connected_.founders();
  if (connected_.joins_connected() && 2 * nodes <= views_.majorities().cluster_size())
    return too_few_nodes(nodes, views_.majorities().cluster_size());
  return "the node does not know the ring yet; if that lasts, check join and the cookie, and that "
         "discovery also lists nodes that are not ready";
}

bool Availability::is_view_whole() const {
  if (!views_.is_active()) return false;
  return std::ranges::all_of(views_.view()->members, [this](const View::Member& member) {
    return member.node == ring_.self() || views_.knows_views(member.node);
  });
}

// Returns "" unless this member is in a minority, or its last view was refused.
std::string Availability::why_no_quorum() const {
  const ClusterIdentity& identity = views_.identity();
  const std::string& refusal = views_.core().refusal();
  if (!ring_.minority() && refusal.empty()) return {};

  if (ring_.minority() && !links_.note().empty()) return links_.note();
  // The usual advice to remove members by force would bring obsolete states back into service.
  if (!views_.claims().unrelated().empty())
    return "its cluster has no quorum, and another cluster is connected; stop the nodes of the "
           "unwanted one before you start or remove any member";

  // The leader cannot know what else this node lacks, or in which language it is set.
  if (refusal.starts_with(kNotFounded) && identity.founding() == Founding::manual)
    return why_waits(identity);
  // The advice for voters that are missing would lead to a loss that their copies can avoid.
  if (identity.state() == ClusterIdentity::State::copied && refusal.contains(kConditionOfForce))
    return "this node's data directory is a copy under a new name. Let it join the cluster of the "
           "original, or connect copies of all voters and run ringnode bootstrap. So far, " +
           refusal;
  if (!refusal.empty()) return refusal;
  if (identity.voters().exist() && !views_.has_older_members())
    return too_few_voters(identity.voters(), views_.majorities().present());
  return std::to_string(ring_.up().size()) + " of " + std::to_string(ring_.nodes().size()) +
         " members are up, which is no quorum; start or reconnect the others. " +
         kConditionOfForce + ", run ringnode remove --force for each";
}

std::string Availability::why_no_view(Instant now) const {
  using enum ClusterIdentity::State;
  const ClusterIdentity& identity = views_.identity();
  if (identity.gives_way() || identity.state() == undecided) return why_waits(identity);
  if (stores_.lists.lacks_source()) return kNoListRemedy;
  if (std::string why = why_no_quorum(); !why.empty()) return why;
  if (!ring_.settled()) return why_not_joined();
  if (stores_.database && !stores_.database->lists.is_loaded())
    return "the node has not reached PostgreSQL yet";

  const ClusterIdentity::Facts& facts = identity.facts();
  const bool cannot_save =
      !identity.may_save() && (facts.wants_to_save || facts.situation.is_restoring);
  // A deploy must not replace the voters by members that get no vote.
  if (views_.has_older_members())
    return cannot_save || identity.state() == learner ? why_waits(identity) : "";
  if (views_.is_catching_up()) return "the node is catching up; wait until it has copied the store";

  const Views& core = views_.core();
  const bool is_outside = identity.uses_voters() && (!core.progress().has_been_active ||
                                                     core.phase() == Views::Phase::excluded);
  if (is_outside && views_.disk().watched.is_down)
    return "the node cannot write to its data directory; check whether its disk is full";
  if (cannot_save) return why_waits(identity);
  if (is_outside)
    return "the voters have not admitted the node to a view yet; it has to reach all members";

  if (!changing_since_ || now - *changing_since_ < kOutageAfter || is_view_whole()) return {};
  return "the members do not agree on a view; check that " +
         to_text(to_term(core.candidates()), 300) +
         " run and can all reach each other, and that their disks work";
}

std::string Availability::why_no_writes(Instant now) const {
  if (stores_.database) {
    const auto& outage = stores_.database->session.outage();
    if (outage && stores_.database->session.lacks_tables()) return outage->why;
    return outage ? "PostgreSQL is not available; check the server and the store's URL" : "";
  }
  const auto& failure = stores_.records.replica().disk().failure();
  const auto unsynced = stores_.records.replica().outbox().unsynced_since();
  if (!unsynced || now - *unsynced <= store::kRetryDisk) return {};
  if (failure) return "too few members can write; repair their disks: " + failure->error.text;
  // The members have the writes in memory, so only their disks can be the cause.
  const bool disks_stall = now - *unsynced > kStoreTimeout && is_view_whole() &&
                           stores_.records.replica().outbox().awaited().empty();
  return disks_stall ? "too few members can write; their status names the disks to repair" : "";
}

std::string Availability::why_not(Instant now) const {
  const std::string no_view = why_no_view(now), no_writes = why_no_writes(now);
  if (no_view.empty() || !no_writes.empty()) return no_writes;
  const NodeSet& foreign = views_.claims().foreign();
  if (foreign.empty() || views_.claims().own().stage == ClusterClaim::Stage::yields ||
      !views_.claims().unrelated().empty())
    return no_view;
  return no_view + ". The other cluster, of " + to_text(to_term(foreign), 200) +
         ", lacks this node's states, so keep its data directory. The two merge once the older "
         "one has a quorum";
}

// Catching up, leaving and a failing store have lines of their own.
void Availability::tick(ProcessContext& context) {
  const Instant now = context.time().now;
  if (is_view_whole() || !ring_.settled() || views_.has_older_members()) changing_since_.reset();
  else if (!changing_since_) changing_since_ = now;
  if (const std::string why = why_not(now); std::exchange(cause_, why) != why) cause_since_ = now;
  if (cause_.empty() && !std::exchange(logged_, "").empty())
    context.log(LogLevel::notice, "calls are served");
  if (cause_ == logged_ || now - cause_since_ < kOutageAfter || ring_.leaving() ||
      views_.is_catching_up() || !why_no_writes(now).empty())
    return;
  logged_ = cause_;
  context.log(LogLevel::warning, "no call is served: " + cause_);
}

}  // namespace supervisorring
