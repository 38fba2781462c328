#include "placement/watches/link_watch.h"

#include <algorithm>

#include "cluster/member/nano_ring.h"
#include "storage/stores.h"

namespace supervisorring {

namespace {

constexpr const char* kLinksTopic = "links";

void send_about_links(ProcessContext& context, const Term& node, const Term& message) {
  send_to_peer(context, node, tuple(atom(kLinksTopic), message));
}

std::string describe_links(const std::vector<BrokenLink>& links) {
  constexpr std::size_t kMostNamed = 6;
  if (links.empty()) return {};
  std::string text = "messages are lost";
  for (std::size_t i = 0; i < std::min(links.size(), kMostNamed); ++i) {
    text.append(i == 0 ? " between " : ", and between ").append(links[i].first.atom_name());
    text.append(" and ").append(links[i].second.atom_name());
  }
  if (links.size() > kMostNamed) text += ", among others";
  return text + "; check the firewalls and routes in both directions";
}

}  // namespace

std::optional<Term::Pair> LinkWatch::entry() const {
  if (views_.identity().policy() != PartitionPolicy::quorum) return std::nullopt;
  return Term::Pair{atom(kLinksTopic), Term::boolean(true)};
}

Result<bool> LinkWatch::on_hello(ProcessContext& context, const Term& node, const Term& entries) {
  if (views_.identity().policy() != PartitionPolicy::quorum) return true;
  if (entries.find(kLinksTopic) == nullptr) {
    unable_.insert(node);
    return true;
  }
  unable_.erase(node);
  greeted_.insert(node);
  if (const auto reports = links_.greeting(node)) send_about_links(context, node, *reports);
  return true;
}

std::optional<Result<bool>> LinkWatch::handle(ProcessContext& context, const Term& node,
                                              const Term& body) {
  if (!body.is_tagged(kLinksTopic, 2)) return std::nullopt;
  if (views_.claims().stays_apart(node)) return Result<bool>(true);
  try {
    if (const auto answer = links_.received(node, body[1]))
      send_about_links(context, node, *answer);
  } catch (const BadTerm& error) {
    return Result<bool>(Error{std::string("links: ") + error.what()});
  }
  return Result<bool>(true);
}

bool LinkWatch::do_all_take_part() const {
  const RingView& ring = peers_.ring;
  return views_.identity().policy() == PartitionPolicy::quorum && !views_.has_older_members() &&
         ring.up().size() + ring.hidden().size() <= Links::kMaxMembers &&
         std::ranges::none_of(unable_, [&](const Term& node) { return ring.is_up(node); });
}

Fitness LinkWatch::fitness(Instant now) const {
  const store::Replica& replica = stores_.records.replica();
  const bool can_write = stores_.database ? stores_.database->session.has_lease(now)
                                          : replica.disk_state() != store::DiskState::failing &&
                                                !views_.disk().watched.is_down;
  const View* const view = views_.view();
  return {.is_sound = can_write && stores_.copy_state() != store::CopyState::partial,
          .has_served = views_.core().progress().has_been_active,
          .is_beam = settings_.host->kind() == MemberKind::beam,
          .view = view ? view->number : views_.identity().voters().stamp,
          .members = view ? view->nodes() : NodeSet(),
          .voters = views_.identity().uses_voters() ? views_.identity().voters()
                                                    : views_.majorities().voters_beside_database()};
}

void LinkWatch::ring_changed(ProcessContext& /*context*/) {
  if (!do_all_take_part()) return;
  for (const Term& node : peers_.ring.up()) links_.is_up(node);
  for (const Term& node : peers_.ring.hidden()) links_.is_up(node);
}

void LinkWatch::tick(ProcessContext& context) {
  if (settings_.nano_ring == nullptr) return;
  ring_changed(context);
  for (const Term& node : std::exchange(greeted_, {})) links_.heard(node);
  if (do_all_take_part()) {
    for (auto& [node, peer] : peers_.connected)
      if (std::exchange(peer.is_heard, false) && !views_.claims().stays_apart(node))
        links_.heard(node);
    for (const auto& [node, message] : links_.tick(fitness(context.time().now)))
      if (views_.knows_views(node) && !unable_.contains(node))
        send_about_links(context, node, message);
  } else {
    links_ = Links(peers_.ring.self());
  }
  reconnect(context);
  publish(context);
}

void LinkWatch::reconnect(ProcessContext& context) {
  const std::vector<Term>& alive = links_.exclusion().alive;
  const auto is_beam = [this](const Term& node) {
    const auto report = links_.reports().find(node);
    return report != links_.reports().end() && report->second.fitness.is_beam;
  };
  const auto concerns_global = [&](const BrokenLink& link) {
    const Term& self = context.node_name();
    return (link.first == self || link.second == self) && is_beam(link.first) &&
           is_beam(link.second);
  };
  // OTP's global does nothing until a connection closes, which may be one of another member.
  const auto has_closed = [&](const Term& node) {
    const PeerInfo* const peer = peers_.find(node);
    return is_beam(node) && (!peer || context.time().now - peer->since < std::chrono::seconds(1));
  };
  const bool hides = links_.exclusion().hides_all &&
                     std::ranges::any_of(links_.broken(), concerns_global) &&
                     (is_hidden_ || std::ranges::any_of(alive, has_closed));
  if (std::exchange(is_hidden_, hides) || hides) settings_.host->hide(hides);
  // Gossip tries less and less often, but a repaired link is to be used at once.
  for (const Term& node : alive)
    if (!context.is_connected(node)) context.connect(node);
}

void LinkWatch::publish(ProcessContext& context) {
  if (published_ != links_.exclusion()) {
    published_ = links_.exclusion();
    settings_.nano_ring->input(
        context, [exclusion = published_](Membership& core, Time) { core.exclude(exclusion); });
  }
  const std::string note = describe_links(links_.broken());
  if (std::exchange(note_, note) == note) return;
  if (note.empty()) context.log(LogLevel::notice, "no member is left out for a broken link");
  else context.log(LogLevel::warning, note);
}

}  // namespace supervisorring
