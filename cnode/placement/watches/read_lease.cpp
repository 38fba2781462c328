#include "placement/watches/read_lease.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"
#include "placement/owners/supervisors.h"
#include "storage/stores.h"

namespace supervisorring {

namespace {

// The clocks of two machines may run at slightly different rates.
constexpr Duration kMargin = std::chrono::milliseconds(100);
constexpr Instant kNoLease = Instant::min(), kUnlimited = Instant::max();

}  // namespace

// ---- as a grantor ----------------------------------------------------------------------------

std::optional<Result<bool>> ReadLease::handle(ProcessContext& context, const Term& node,
                                              const Term& body) {
  if (body.is_tagged("lease", 3) && body[1].is_int64()) {
    if (views_.core().may_grant_lease(node, ViewNumber{body[1].to_int64()}))
      give(context, node, body[2]);
  } else if (body.is_tagged("granted", 2) && body[1].is_int64()) {
    // The answer may be for the previous port program, whose steady clock was the same.
    const Instant asked_at = std::min(Instant(Duration(body[1].to_int64())), asked_at_);
    got_.insert_or_assign(node, Grant{asked_at, views_.peers().incarnation_of(node)});
    refresh(context);
  } else {
    return std::nullopt;
  }
  return Result<bool>(true);
}

void ReadLease::give(ProcessContext& context, const Term& node, const Term& asked_at) {
  given_until_.insert_or_assign(node, context.time().now + kGrant);
  send_to_peer(context, node, tuple(atom("granted"), asked_at));
  if (views_.lease_holders().insert(node).second) views_.refresh(context);
}

void ReadLease::gone(ProcessContext& /*context*/, const Term& node) {
  views_.lease_holders().erase(node);
  given_until_.erase(node);
  got_.erase(node);
}

void ReadLease::tick(ProcessContext& context) {
  std::erase_if(views_.lease_holders(),
                [&](const Term& node) { return given_until_.at(node) <= context.time().now; });
  ask(context);
}

// ---- as a holder -----------------------------------------------------------------------------

void ReadLease::ask(ProcessContext& context) {
  if (views_.view() == nullptr) return;
  asked_at_ = context.time().now;

  const Term request = tuple(atom("lease"), to_term(views_.view()->number),
                             integer(asked_at_.time_since_epoch().count()));
  for (const Term& node : grantors().voters)
    if (peers_.find(node) != nullptr && views_.knows_views(node))
      send_to_peer(context, node, request);
}

WriteQuorum ReadLease::grantors() const {
  if (!stores_.database) return views_.view()->write_quorum();

  WriteQuorum all;
  for (const Term& node : peers_.ring.nodes())
    if (!peers_.has_left(node)) all.voters.push_back(node);
  all.size = all.voters.size();
  return all;
}

Instant ReadLease::end_of_grant(const Term& node) const {
  // Beside a database, a node that this member has never met can take over while it is paused.
  if (node == peers_.ring.self())
    return stores_.database ? asked_at_ + (kGrant - kMargin) : kUnlimited;

  const auto grant = got_.find(node);
  if (grant == got_.end() || grant->second.incarnation != views_.peers().incarnation_of(node))
    return kNoLease;
  return grant->second.asked_at + (kGrant - kMargin);
}

Instant ReadLease::end_of_grants() const {
  if (views_.view() == nullptr || views_.core().phase() == Views::Phase::excluded) return kNoLease;

  const WriteQuorum needed = grantors();
  std::vector<Instant> ends;
  for (const Term& node : needed.voters) ends.push_back(end_of_grant(node));
  std::ranges::sort(ends, std::greater());
  return needed.size == 0 ? kNoLease : ends.at(needed.size - 1);
}

bool ReadLease::has_replaced_servers() const {
  return std::ranges::any_of(supervisors_, [this](const auto& each) {
    const SupervisorState& sup = *each.second;
    return sup.flags.on_demand && sup.manager && sup.holds_children() &&
           (sup.times_fenced != views_.times_fenced() || sup.manager->endings().has_deposed());
  });
}

Instant ReadLease::end(Instant now) const {
  if (!stores_.database &&
      (!views_.identity().uses_voters() || !views_.identity().voters().exist()))
    return kUnlimited;
  if (peers_.ring.minority() || views_.identity().gives_way()) return kNoLease;

  // The servers that another member has taken over in a gap must not get the next lease.
  const bool is_running = now < told_.value_or(kNoLease);
  if (!is_running && has_replaced_servers()) return kNoLease;
  if (!stores_.database) return end_of_grants();

  const Database& database = *stores_.database;
  const Instant in_database =
      database.session.outage() ? kNoLease : database.session.lease_end() - kMargin;
  if (is_running) return std::max(in_database, end_of_grants());
  return now < in_database && !database.store.doubts_any_claim() ? in_database : kNoLease;
}

void ReadLease::refresh(ProcessContext& context) {
  const Time time = context.time();
  const Instant until = mutated(Mutation::no_read_lease) ? kUnlimited : end(time.now);
  const View* const view = views_.view();
  // A new member gets its first grants once the others have installed the view.
  if (view != nullptr && views_.core().phase() != Views::Phase::installed &&
      std::exchange(asked_in_, view->number) != view->number && end_of_grants() <= time.now)
    ask(context);

  // Beside a BEAM, the lease of the previous port program holds until this one knows better.
  const bool knows_nothing = !told_ && until == kNoLease && (view == nullptr || stores_.database);
  if (knows_nothing || std::exchange(told_, until) == until) return;
  context.read_lease_end() = until;
  settings_.host->read_lease_is(time, until);
}

}  // namespace supervisorring
