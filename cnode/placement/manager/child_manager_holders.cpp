// How ChildManager knows who holds a child: by the declarations of each view (ownership/), or,
// beside older members, by asking (who_runs_it.h).
#include <algorithm>

#include "cluster/crdt/mutation.h"
#include "placement/manager/child_manager.h"

namespace supervisorring {

// ---- views -----------------------------------------------------------------------------------

void ChildManager::await_view(Instant now) {
  declaration_ = Declaration::none;
  declared_to_.clear();
  if (std::exchange(ownership_, Ownership::pending) != Ownership::inferred) return;
  queue_starts({asks_.ids().begin(), asks_.ids().end()});
  asks_.clear();
  members_.follow_views(true, now);
}

void ChildManager::fence(Instant now) {
  drop_all("this member was declared down", now);
  pump(now);
}

void ChildManager::view_activated(ViewNumber view, NodeSet runners, Instant now) {
  ownership_ = Ownership::recorded;
  trials_ = {};
  for (const Term& node : out_.undecided())
    if (runners.contains(node)) out_.repeat_commits(node);
    else out_.lost(node, now);
  for (const Term& id : std::vector<Term>(out_.ids().begin(), out_.ids().end()))
    if (out_.contains(id) && !runners.contains(out_.target(id)))
      out_.lost(Term(out_.target(id)), now);
  for (const Term& node : in_.sources())
    if (!runners.contains(node)) in_.interrupted(node);
  runners.erase(members_.self());
  others_ = runners;
  directory_.begin(view, std::move(runners));
  declaration_ = Declaration::due;
  directory_was_complete_ = false;
  for (const Term& id : std::exchange(duplicated_, {})) to_review_.try_emplace(id);
  for (const Term& id : saved_->take_contested()) {
    if (saved_->standing(id) == Standing::stale && !moves(id)) depose(id);
    else to_review_.try_emplace(id);
  }
  pump(now);
}

void ChildManager::infer_ownership(Instant now) {
  if (std::exchange(ownership_, Ownership::inferred) == Ownership::inferred) return;
  declaration_ = Declaration::none;
  declared_to_.clear();
  directory_.begin(ViewNumber::none, {});
  members_.follow_views(false, now);
  // These have waited for a next view, which does not come now.
  for (const Term& node : out_.undecided())
    if (members_.is_up(node)) out_.repeat_commits(node);
    else out_.lost(node, now);
  for (const Term& node : in_.sources())
    if (node != members_.self()) in_.open_all(node);
  // Nobody has been asked for these yet.
  std::vector<Term> ids;
  for (const auto& [id, nothing] : awaited_) ids.push_back(id);
  awaited_.clear();
  for (const Term& id : std::exchange(to_start_, {}))
    if (KnownChild* const child = children_.find(id); child && child->queued_to_start)
      child->queued_to_start = false, ids.push_back(id);
  for (const Term& id : ids) ask_or_start(id, std::nullopt, now);
}

bool ChildManager::knows_holders() const {
  return ownership_ == Ownership::inferred ||
         (declaration_ == Declaration::sent && directory_.complete()) ||
         (mutated(Mutation::start_unasked) && declaration_ == Declaration::sent);
}

// ---- declaring -------------------------------------------------------------------------------

// A child that was terminated a moment ago counts, since it is probably deleted next.
bool ChildManager::holds(const Term& id, Instant now) const {
  if (out_.contains(id)) return out_.holds(id) || out_.target(id) == members_.self();
  const auto view = children_.view(id);
  if (!view) return starting_.contains(id);
  return view->state != Supervisor::ChildState::down || keeps_children_ ||
         went_to(id, now) == members_.self();
}

void ChildManager::pump_directory(Instant now) {
  // Who holds a child is open from its commit until the answer.
  if (declaration_ == Declaration::due && local_ && out_.undecided().empty() && !in_.adopts_any())
    declare(now);
  if (ownership_ != Ownership::recorded || !knows_holders() ||
      std::exchange(directory_was_complete_, true))
    return;
  // An `open` of another member may have been lost. That of this one is still to come.
  for (const Term& node : in_.sources())
    if (node != members_.self()) in_.open_all(node);
  for (const auto& [id, nothing] : awaited_) queue_start(id);
  awaited_.clear();
  retries_.all_are_due(now);
}

void ChildManager::declare(Instant now) {
  declaration_ = Declaration::sent;
  if (others_.empty()) return;
  std::unordered_map<Term, std::vector<Term>> by_owner;
  const auto add = [&](const Term& id) {
    if (leaving_ && mutated(Mutation::no_probe)) return;
    const auto* const item = children_.seen(id);
    const auto owner = item ? owner_of(item->second) : std::nullopt;
    if (owner && others_.contains(*owner) && holds(id, now) &&
        declared_to_.try_emplace(id, *owner).second)
      by_owner[*owner].push_back(id);
  };
  local_->for_each([&](const Supervisor::View& view) { add(view.spec.id); });
  for (const Term& id : out_.ids()) add(id);
  for (const auto& [id, since] : starting_) add(id);

  const std::vector<Term> deleted = names_.deleted_since(now - kWentJustNow, kMaxIdsInAMessage);
  for (const Term& node : others_) {
    std::span<const Term> ids = by_owner[node];
    do {
      const auto part = ids.first(std::min(ids.size(), kMaxIdsInAMessage));
      ids = ids.subspan(part.size());
      effects_.add(MgrSend{node, PeerHolds{effects_.supervisor(),
                                           directory_.view(),
                                           {part.begin(), part.end()},
                                           ids.empty() ? deleted : std::vector<Term>(),
                                           ids.empty()}});
    } while (!ids.empty());
  }
}

void ChildManager::release_if_gone(const Term& id, Instant now) {
  const auto declared = declared_to_.find(id);
  if (declared == declared_to_.end() || holds(id, now) || out_.contains(id)) return;
  effects_.add(
      MgrSend{declared->second, PeerReleased{effects_.supervisor(), id, names_.is_deleted(id)}});
  declared_to_.erase(declared);
}

// Takes up what has happened in the supervisor's table.
void ChildManager::follow_table(Instant now) {
  if (!local_) return;
  const RecentChanges& changes = local_->recent_changes();
  const std::uint64_t followed_until = std::exchange(followed_until_, changes.count());
  if (asks_.size() + out_.size() + declared_to_.size() + passivating_.size() == 0) return;
  std::vector<Term> ids;
  if (!changes.since(followed_until, ids)) {
    ids.assign(asks_.ids().begin(), asks_.ids().end());
    ids.insert(ids.end(), out_.ids().begin(), out_.ids().end());
    for (const auto& [id, owner] : declared_to_) ids.push_back(id);
    for (const auto& [id, pid] : passivating_) ids.push_back(id);
  }
  for (const Term& id : ids) {
    const auto view = children_.running(id);
    // A legacy member hands a child over by starting it here itself.
    if (view) asks_.erase(id);
    if (out_.contains(id)) out_.instance_is(id, view ? view->pid : Term(), now);
    follow_passivation(id, now);
    release_if_gone(id, now);
  }
}

// ---- what other members say ------------------------------------------------------------------

void ChildManager::handle_holds(const Term& node, const PeerHolds& holds, Instant now) {
  for (const Term& id : holds.deleted) deleted_elsewhere(id, now);
  directory_.declared(node, holds.view, holds.ids,
                      holds.last ? Directory::Part::last : Directory::Part::more);
}

void ChildManager::handle_released(const Term& node, const PeerReleased& released, Instant now) {
  directory_.release(node, released.id);
  if (released.deleted) deleted_elsewhere(released.id, now);
  if (awaited_.erase(released.id) > 0) queue_start(released.id);
  duplicated_.erase(released.id);
  to_review_.try_emplace(released.id);
}

// The child's list hears of a deletion only after its holder has answered.
void ChildManager::deleted_elsewhere(const Term& id, Instant now) {
  KnownChild* const child = children_.find(id);
  if (!child || !child->wanted || children_.is_busy(id) || starting_.contains(id)) return;
  names_.deleted(id, now);
  child->seen_here = true;
}

// Whoever asks owns the child and is ready for it: a move that waits for its next try begins now.
// Of one that is `here` the asker is offered the child, or it asks again.
void ChildManager::handle_ask(const Term& node, const PeerAsk& ask, Instant now) {
  PeerAnswer answer{effects_.supervisor(), {}, {}};
  for (const Term& id : ask.ids) {
    KnownChild* const child = children_.find(id);
    // The asker may not know yet the member that has it, nor may that one know the asker.
    const Term to = child ? went_to(id, now) : Term();
    const bool went = to == members_.self() || (to.is_atom() && to != node && members_.is_up(to));
    const bool here = went || children_.is_busy(id) || moves(id) || starting_.contains(id) ||
                      (child && child->queued_to_start && ownership_ == Ownership::inferred);
    (here ? answer.here : answer.not_here).push_back(id);
    const Retries::Retry* const retry = retries_.find(id);
    if (!retry || !retry->last.when_asked || !child || !child->is_owned_by(node) ||
        out_.contains(id))
      continue;
    retries_.erase(id);
    place_elsewhere(id, *child, now);
  }
  effects_.add(MgrSend{node, std::move(answer)});
}

// ---- routing ---------------------------------------------------------------------------------

Route ChildManager::route(const Term& id, Need need, Instant now) const {
  const Route here{Route::Kind::here}, wait{Route::Kind::wait};
  const bool looks = need == Need::process || need == Need::name;
  if (out_.contains(id)) {
    if (out_.passivates(id)) return wait;
    if (need == Need::name || need == Need::exec) return out_.is_paused(id) ? wait : here;
    if (need == Need::process) return children_.running(id) && out_.holds(id) ? here : wait;
    if (need == Need::end) return out_.is_past_return(id) ? wait : here;
    return out_.is_past_return(id) || !children_.running(id) ? wait : here;
  }
  if (in_.contains(id)) {
    if (!in_.awaits_commit(id) || in_.merges(id)) return wait;
    return {Route::Kind::there, in_.source(id)};
  }
  if (stood_down_ || !local_) return here;
  if (ending_.contains(id) || passivating_.contains(id)) return wait;
  // The request finds the child between two attempts.
  if (need == Need::entry && starting_.contains(id) && fails_by_itself(id)) return wait;
  if (const auto view = children_.view(id)) {
    if (view->state != Supervisor::ChildState::starting || saved_->is_claimed(id)) return here;
    // The store may yet say that another member holds it.
    const Term* const holder = directory_.holder(id);
    return holder ? Route{Route::Kind::there, *holder} : wait;
  }
  if (ownership_ == Ownership::inferred) return route_by_guess(id, need, now);
  const KnownChild* const child = children_.find(id);
  // A child that is about to be placed must not be taken for one that was terminated.
  // A member that is still joining may not know a child that another one holds, so it neither
  // starts one nor says that there is none.
  const bool needs_holder = need == Need::start || need == Need::end || need == Need::entry;
  const bool unplaced =
      !settled_ && !leaving_ && (needs_holder || (child && child->wanted && !looks));
  if (ownership_ == Ownership::pending && !settled_ && !leaving_ && !unplaced) return here;
  // Before the first view, this is how a legacy member that is not known yet hands a child over.
  if (need == Need::start_placed && directory_.view() == ViewNumber::none && is_ours(child))
    return here;
  if (!knows_holders()) return need == Need::start_here ? here : wait;
  if (const Term* const holder = directory_.holder(id)) return {Route::Kind::there, *holder};
  // In a view without owners, nobody has declared the children that it holds.
  if (members_.nobody() && !others_.empty() && child && child->wanted && !looks && !leaving_)
    return wait;
  if (need == Need::start_here || (need == Need::start_placed && !(child && child->wanted)))
    return here;
  const auto owner = owner_of(id);
  if (owner && *owner != members_.self()) return {Route::Kind::there, *owner};
  // A child that the store has not given to this member may run on the other side of a partition.
  const auto* const retry = saved_->arbitrates() ? retries_.find(id) : nullptr;
  if (retry && retry->last.cause == Failure::Cause::store &&
      (need == Need::end || need == Need::entry))
    return wait;
  const bool is_due = starting_.contains(id) || (child && child->queued_to_start && child->wanted);
  return (is_due && !looks) || unplaced ? wait : here;
}

bool ChildManager::is_gone_for_good(const Term& id) const {
  const KnownChild* const child = children_.find(id);
  if (!child || !child->wanted) return true;
  const auto* const retry = retries_.find(id);
  if (ending_.contains(id) || (retry && retry->last.cause != Failure::Cause::child)) return false;
  return !leaving_ && !members_.nobody() && is_ours(child) && child->seen_here &&
         !child->queued_to_start && !starting_.contains(id) && !awaited_.contains(id) &&
         !asks_.contains(id) && !moves(id);
}

// Others ask this member for a child that has just moved, and, while it leaves, for new ones.
Route ChildManager::route_by_guess(const Term& id, Need need, Instant now) const {
  if (need != Need::start && need != Need::end && need != Need::entry) return {Route::Kind::here};
  if (asks_.contains(id) && need != Need::entry) return {Route::Kind::wait};
  const bool went = need != Need::start && went_to(id, now).is_atom();
  const auto owner = went || leaving_ ? owner_of(id) : Error{"it stays"};
  if (!owner || *owner == members_.self()) return {Route::Kind::here};
  return {Route::Kind::there, *owner};
}

}  // namespace supervisorring
