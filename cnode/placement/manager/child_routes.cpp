#include "placement/manager/child_routes.h"

namespace supervisorring {

constexpr Duration kClaimsRunOut = std::chrono::seconds(6);

Route ChildRoutes::route(const Term& id, Need need, Instant now) const {
  const Route here{Route::Kind::here}, wait{Route::Kind::wait};
  if (parts_.open.contains(id)) return route_in_handoff(id, need);
  if (parts_.status.stands_down || !parts_.children.local()) return here;
  if (parts_.endings.is_deposed(id) || parts_.endings.is_passivating(id)) return wait;
  // The request finds the child between two attempts.
  if (need == Need::entry && parts_.starts.is_starting(id) && parts_.starts.fails_by_itself(id))
    return wait;

  if (const auto view = parts_.children.view(id)) {
    if (view->state != Supervisor::ChildState::starting || parts_.saved->is_claimed(id))
      return here;
    // The store may yet say that another member holds it.
    const Term* const holder = parts_.holders.find(id);
    return holder ? Route{Route::Kind::there, *holder} : wait;
  }

  const Route found = parts_.holders.are_inferred() ? route_by_guess(id, need, now)
                                                    : route_by_records(id, need, now);
  // The list that is being read may name the child.
  const bool needs_list =
      need == Need::start || need == Need::end || need == Need::entry || need == Need::exec;
  return found.kind == Route::Kind::here && needs_list && parts_.status.awaits_list_until ? wait
                                                                                          : found;
}

Route ChildRoutes::route_in_handoff(const Term& id, Need need) const {
  const Route here{Route::Kind::here}, wait{Route::Kind::wait};
  const handoff::Source& out = parts_.open.out;
  const handoff::Target& in = parts_.open.in;
  if (!out.contains(id)) {
    if (!in.awaits_commit(id) || in.merges(id)) return wait;
    return {Route::Kind::there, in.source(id)};
  }

  if (out.passivates(id)) return wait;
  if (need == Need::name || need == Need::exec) return out.is_paused(id) ? wait : here;
  if (need == Need::process) return parts_.children.running(id) && out.holds(id) ? here : wait;
  if (need == Need::end) return out.is_past_return(id) ? wait : here;
  return out.is_past_return(id) || !parts_.children.running(id) ? wait : here;
}

Route ChildRoutes::route_by_records(const Term& id, Need need, Instant now) const {
  const Route here{Route::Kind::here}, wait{Route::Kind::wait};
  const bool looks = need == Need::process || need == Need::name;
  const KnownChild* const child = parts_.children.find(id);

  // A child that is about to be placed must not be taken for one that was terminated.
  // A member that is still joining may not know a child that another one holds, so it neither
  // starts one nor says that there is none.
  const bool needs_holder = need == Need::start || need == Need::end || need == Need::entry;
  const bool unplaced = !parts_.status.is_settled && !parts_.status.is_leaving &&
                        (needs_holder || (child && child->wanted && !looks));
  if (parts_.holders.awaits_view() && !parts_.status.is_settled && !parts_.status.is_leaving &&
      !unplaced)
    return here;
  // Before the first view, this is how a legacy member that is not known yet hands a child over.
  if (need == Need::start_placed && parts_.holders.view() == ViewNumber::none &&
      parts_.children.is_ours(child))
    return here;

  if (!parts_.holders.are_known()) return need == Need::start_here ? here : wait;
  if (const Term* const holder = parts_.holders.find(id)) return {Route::Kind::there, *holder};
  if (const Term* const next = parts_.declarations.passed_to(id))
    return {Route::Kind::there, *next};
  // In a view without owners, nobody has declared the children that it holds.
  if (parts_.members.nobody() && !parts_.holders.others().empty() && child && child->wanted &&
      !looks && !parts_.status.is_leaving)
    return wait;
  if (need == Need::start_here || (need == Need::start_placed && !(child && child->wanted)))
    return here;

  const auto owner = owner_of(id);
  if (owner && *owner != parts_.members.self()) return {Route::Kind::there, *owner};

  // A child that the store has not given to this member may run on the other side of a partition.
  // A start_child waits until the claim of a dead member has run out, and then gets the refusal.
  const auto* const retry = parts_.saved->arbitrates() ? parts_.retries.find(id) : nullptr;
  if (retry && retry->last.cause == Failure::Cause::store && !looks && need != Need::exec &&
      (need == Need::end || need == Need::entry || now - retry->since < kClaimsRunOut))
    return wait;
  const bool is_due =
      parts_.starts.is_starting(id) || (child && child->is_queued() && child->wanted);
  return (is_due && !looks) || unplaced ? wait : here;
}

// Others ask this member for a child that has just moved, and, while it leaves, for new ones.
Route ChildRoutes::route_by_guess(const Term& id, Need need, Instant now) const {
  if (need != Need::start && need != Need::end && need != Need::entry) return {Route::Kind::here};
  if (parts_.holders.asks().contains(id) && need != Need::entry) return {Route::Kind::wait};
  const bool went = need != Need::start && parts_.declarations.went_to(id, now).is_atom();
  const auto owner = went || parts_.status.is_leaving ? owner_of(id) : Error{"it stays"};
  if (!owner || *owner == parts_.members.self()) return {Route::Kind::here};
  return {Route::Kind::there, *owner};
}

bool ChildRoutes::is_gone_for_good(const Term& id) const {
  const KnownChild* const child = parts_.children.find(id);
  if (!child || !child->wanted) return true;
  const auto* const retry = parts_.retries.find(id);
  if (parts_.endings.is_deposed(id) || (retry && retry->last.cause != Failure::Cause::child))
    return false;
  return !parts_.status.is_leaving && !parts_.members.nobody() && parts_.children.is_ours(child) &&
         child->turn == StartTurn::taken && !parts_.starts.is_starting(id) &&
         !parts_.starts.is_awaited(id) && !parts_.holders.asks().contains(id) &&
         !parts_.open.contains(id);
}

}  // namespace supervisorring
