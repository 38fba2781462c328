#include "placement/manager/child_manager.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"

namespace supervisorring {

namespace {

// Everything that waits is looked at this often while something waits; so a time-out is at most
// this late.
constexpr Duration kSweep = std::chrono::milliseconds(50);

const std::string kInMinority = "this side is a minority";

}  // namespace

// ---- inputs: what there is --------------------------------------------------------------------

ChildManager::ChildManager(Term supervisor, Term self, std::uint64_t first_move)
    : effects_(std::move(supervisor)),
      members_(std::move(self)),
      open_(members_.self(), handoff::Number{static_cast<std::int64_t>(first_move)}) {}

void ChildManager::attach(const Supervisor* local, Instant now) {
  children_.attach(local);
  names_.look_at_all();
  followed_until_ = dropped_until_ = 0;
  if (local) return replan(now, true);
  handoffs_.supervisor_ended(now);
  starts_.forget_starting();
  endings_.forget_all();
  fallbacks_.erase_all();
}

void ChildManager::set_children(const SharedSpecs& children, Instant now) {
  std::vector<Term> changed;
  if (status_.is_settled && children_.changes(members_.ring(), changed) &&
      names_.take_changes(children, changed, now))
    return look_at(changed, now);
  names_.take_all(children, now);
  look_at_all(now);
}

void ChildManager::look_at_all(Instant now) {
  names_.look_at_all();
  children_.forget_if([this](const Term& id, const KnownChild& child) {
    return !child.wanted && !children_.running(id) && !open_.contains(id);
  });
  replan(now, false);
}

bool ChildManager::change_children(const NamedChanges& changes, Instant now) {
  std::vector<Term> changed;
  if (!status_.is_settled || !children_.are_placed_by(members_.ring())) return false;
  // Thousands of handoffs are no reason to decode a long list again.
  const bool are_few = children_.changes(members_.ring(), changed);
  if (!names_.take(changes, changed, now)) return false;
  // One that was started again meanwhile is on the list.
  for (const NamedChange& change : changes)
    if (const KnownChild* const child = children_.find(change.id);
        !change.spec && children_.is_ours(child) && names_.is_over(change.id, *child))
      effects_.add(MgrStop{change.id});
  if (are_few) look_at(changed, now);
  else look_at_all(now);
  return true;
}

void ChildManager::look_at(const std::vector<Term>& changed, Instant now) {
  for (const Term& id : changed)
    if (auto* const item = children_.seen(id)) look_at(item->first, item->second, now, false);
  children_.are_placed();
  pump(now);
}

void ChildManager::all_are_named(Instant now, bool no_other) {
  names_.set_list_has_all(no_other);
  if (!local() || status_.is_leaving || !status_.is_settled) return;
  for (const Supervisor::View& view : names_.unnamed(*local(), now, no_other)) {
    const Term& id = view.spec.id;
    if (open_.contains(id)) continue;
    end_requested(id, now);
    if (view.state == Supervisor::ChildState::down) {
      effects_.add(MgrDelete{id});
      continue;
    }
    effects_.report(SupReport::Level::notice, id, " is named by no handler any more: stopped");
    effects_.add(MgrStop{id});
  }
  pump(now);
}

void ChildManager::redefine(std::span<const Term> ids, Instant now) {
  for (const Term& id : ids) {
    auto* const item = children_.seen(id);
    if (item == nullptr) continue;
    item->second.is_redefined = true;
    handoffs_.schedule().review(id);
  }
  // A handler that the definition has lost leaves its children unlisted.
  names_.ring_changed();
  retries_.all_are_due(now);
  pump(now);
}

void ChildManager::await_list(Instant now) {
  if (!status_.awaits_list_until) status_.awaits_list_until = now + kListPatience;
}

void ChildManager::renew_list_patience(Instant now) {
  if (status_.awaits_list_until) status_.awaits_list_until = now + kListPatience;
}

void ChildManager::list_is_current(Instant now) {
  if (!std::exchange(status_.awaits_list_until, std::nullopt)) return;
  starts_.resume_postponed();
  pump(now);
}

void ChildManager::unlisted(const Term& id, Instant now) {
  const KnownChild* const child = children_.find(id);
  const bool is_here = children_.view(id) || starts_.is_starting(id);
  // A later start_child has overtaken this news.
  if (!child || (is_here && !child->is_placed)) return;

  names_.deleted(id, now);
  if (!is_here) return;
  starts_.cancel(id);
  if (open_.out.contains(id)) handoffs_.source().cancel(id, "it was deleted", now);
  if (!open_.contains(id)) endings_.remove_entry(id);
  pump(now);
}

void ChildManager::ring_changed(std::shared_ptr<const Ring> up, std::shared_ptr<const Ring> owners,
                                HashFormat format, bool settled, bool leaving, Instant now) {
  const auto lost = members_.ring_changed(std::move(up), std::move(owners), now);
  names_.ring_changed();
  handoffs_.schedule().set_awaits_ring(false);
  children_.set_format(format);
  if (leaving && !status_.is_leaving) {
    status_.leaving_since = now;
    starts_.forget_waiting();
    retries_.limit_pause(kLastRetryOfLeaver, now);
  }
  if (status_.is_leaving && !leaving) {
    handoffs_.source().limit_reply_waits(Instant::max());
    handoffs_.source().window().end_leave();
  }
  status_.is_settled = settled;
  status_.is_leaving = leaving;
  if (!status_.is_settled && !status_.is_leaving) children_.forget_owners();
  for (const Term& node : lost) peer_lost(node, now);

  // Their owners may be the same, but this member has to give them up too.
  if (!members_.nobody() && !members_.ring()->has(members_.self()))
    for (const Term& id : fallbacks_.ids()) children_.look_again(id);
  replan(now, true);
}

void ChildManager::stand_down(bool down, Instant now) {
  if (std::exchange(status_.stands_down, down) == down || !down) return;
  starts_.forget_waiting();
  drop(Dropping::all, kInMinority, now);
  pump(now);
}

void ChildManager::keep_children(bool keep, Instant now) {
  if (declarations_.is_cordoned() == keep) return;
  declarations_.set_cordoned(keep);
  if (keep) handoffs_.schedule().cancel_moves();
  else replan(now, false);
}

void ChildManager::drop(Dropping which, const std::string& why, Instant now) {
  retries_.clear();
  handoffs_.abandon_all(why, now);
  if (!local()) return;

  // An instance that is starting may serve a request before it is terminated. A server on demand
  // has saved all that it has acknowledged.
  const auto remove = [&](const Term& id, bool may_have_state) {
    if (endings_.is_deposed(id)) return;
    if (may_have_state && !local()->flags().on_demand && !saved_->has_state(id))
      effects_.add(handoff::Dropped{id, why});
    endings_.remove_entry(id);
  };
  const auto remove_instance = [&](const Supervisor::View& view) {
    const bool retires = open_.out.contains(view.spec.id);
    if (view.state != Supervisor::ChildState::down && !retires)
      remove(view.spec.id, view.state != Supervisor::ChildState::stopping);
  };

  const RecentChanges& changes = local()->recent_changes();
  std::vector<Term> changed;
  if (which == Dropping::all || !changes.since(dropped_until_, changed))
    local()->for_each(remove_instance);
  dropped_until_ = changes.count();
  for (const Term& id : changed)
    if (const auto view = local()->find(id)) remove_instance(*view);
  for (const Term& id : starts_.starting()) remove(id, true);
}

void ChildManager::peer_is(const Term& node, PeerKind kind, Instant now) {
  const PeerKind before = members_.kind_of(node);
  if (before == kind) return;
  if (members_.peer_is(node, kind)) holders_.asks().back(node);
  if (kind == PeerKind::lacks_it && holders_.are_inferred()) peer_lost(node, now);
  if (kind == PeerKind::legacy) starts_.queue_all(holders_.asks().lost(node, now));
  retries_.all_are_due(now);
  run_retries(now);
  // It said that it leaves in an earlier life, or before a fault: it says so again when it does.
  if (before == PeerKind::unknown && members_.stays(node, now)) return replan(now, true);
  pump(now);
}

void ChildManager::peer_is_leaving(const Term& node, Instant now) {
  if (!members_.leaves(node, now)) return;
  holders_.asks().leaves(node);
  replan(now, true);
}

// Connections close without either side having ended. Whoever took such a member for dead would
// start its children afresh.
void ChildManager::peer_gone(const Term& node, Instant now) {
  handoffs_.peer_gone(node, now);
  if (!members_.gone(node)) peer_lost(node, now);
  pump(now);
}

void ChildManager::peer_reconnected(const Term& node, Instant now) {
  handoffs_.peer_reconnected(node, now);
  offer_declined(node, now);
  pump(now);
}

// The owner may have restarted with other classes.
void ChildManager::offer_declined(const Term& owner, Instant now) {
  for (const Term& id : fallbacks_.ids()) {
    if (!fallbacks_.is_declined(id) || fallbacks_.find(id)->owner != owner) continue;
    fallbacks_.keep(id, owner, Term());
    if (KnownChild* const child = children_.find(id); child && child->is_owned_by(owner))
      place_elsewhere(id, *child, now);
  }
}

// Where there are views, only they say that a member is lost.
void ChildManager::peer_lost(const Term& node, Instant now) {
  if (!holders_.are_inferred()) return;
  handoffs_.peer_lost(node, now);
  starts_.queue_all(holders_.asks().lost(node, now));
}

void ChildManager::received(const Term& node, const PeerBody& body, Instant now) {
  if (const auto* ask = std::get_if<PeerAsk>(&body)) handle_ask(node, *ask, now);
  if (const auto* answer = std::get_if<PeerAnswer>(&body))
    starts_.queue_all(holders_.asks().answered(node, *answer, now));
  if (const auto* holds = std::get_if<PeerHolds>(&body)) handle_holds(node, *holds, now);
  if (const auto* released = std::get_if<PeerReleased>(&body))
    handle_released(node, *released, now);
  pump(now);
}

void ChildManager::timeout(Instant now) {
  if (status_.awaits_list_until && now >= *status_.awaits_list_until) list_is_current(now);
  starts_.queue_all(holders_.asks().timeout(now));
  handoffs_.source().timeout(now);
  run_retries(now);
  pump(now);
  next_sweep_ = now + kSweep;
}

std::optional<Instant> ChildManager::next_timeout() const {
  const bool ends = status_.stands_down && local() && local()->active() + local()->starting() > 0;
  const bool idle =
      holders_.asks().size() + open_.size() == 0 && retries_.empty() && !status_.awaits_list_until;
  return idle && handoffs_.schedule().queued_count() == 0 && !ends ? std::nullopt
                                                                   : std::optional(next_sweep_);
}

// ---- where a child belongs --------------------------------------------------------------------

void ChildManager::replan(Instant now, bool ring_change) {
  // Unsettled and on the ring: nothing is known of the others yet. Off the ring (leaving, standing
  // aside) everything goes to the others.
  if (members_.nobody() || (!status_.is_settled && members_.is_up(members_.self())))
    return pump(now);
  for (auto* const item : children_.to_place(members_.ring(), ring_change, retries_))
    look_at(item->first, item->second, now, ring_change);
  pump(now);
}

void ChildManager::look_at(const Term& id, KnownChild& child, Instant now, bool ring_change) {
  place(id, child, now, ring_change);
  if (!child.wanted) fallbacks_.forget_crashes(id);
  if (!child.wanted && !children_.is_busy(id) && !open_.contains(id)) children_.forget(id);
}

void ChildManager::place(const Term& id, KnownChild& child, Instant now, bool ring_change) {
  const auto owner = current_owner(members_, child);
  if (!owner) return;
  const Term* const before = std::exchange(child.owner, children_.name(*owner));
  if (before != child.owner) retries_.erase(id);
  if (const auto* const kept = fallbacks_.find(id); kept && kept->owner != *owner)
    fallbacks_.erase(id);
  if (before && before->is_atom() && *before != members_.self()) child.had_other_owner = true;
  if (before && before != child.owner)
    child.has_just_run_elsewhere = before->is_atom() && *before != members_.self() &&
                                   !members_.is_up(*before) &&
                                   !members_.leaving().contains(*before);
  if (children_.is_ours(&child))
    place_here(id, child, before ? std::optional(*before) : std::nullopt, now, ring_change);
  else place_elsewhere(id, child, now);
}

void ChildManager::place_here(const Term& id, KnownChild& child,
                              const std::optional<Term>& owner_before, Instant now,
                              bool ring_change) {
  const bool may_be_there = std::exchange(child.in_table, true);  // until it is looked for
  // What cannot be taken back comes back by a handoff of its own.
  if (open_.out.contains(id) && open_.out.target(id) != members_.self())
    handoffs_.source().cancel(id, "it belongs here again", now);
  if (!local() || !child.wanted || open_.contains(id) || holders_.asks().contains(id)) return;
  const auto view = may_be_there ? local()->find(id) : std::nullopt;
  child.in_table = view.has_value();
  if (view) {
    child.take_turn();
    if (child.is_redefined && !retries_.find(id)) handoffs_.schedule().review(id);
    if (view->state == Supervisor::ChildState::down && ring_change) starts_.queue(id);
    return;
  }
  // Ended for good, or deleted: a later ring change starts it again
  if (!ring_change && child.turn != StartTurn::due) return;
  const bool never_ran_here = owner_before == members_.self() && child.turn == StartTurn::due;
  child.take_turn();
  starts_.ask_or_queue(id, never_ran_here ? std::nullopt : owner_before, now);
}

void ChildManager::place_elsewhere(const Term& id, KnownChild& child, Instant now) {
  child.in_table = true;
  child.turn = StartTurn::due;
  holders_.asks().erase(id);
  starts_.stop_awaiting(id);
  const bool over = names_.is_over(id, child);
  if (open_.out.contains(id)) {
    const Term& target = open_.out.target(id);
    const bool is_right = target == *child.owner || fallbacks_.find(id) != nullptr;
    if (target != members_.self() && (!is_right || over))
      handoffs_.source().cancel(id, over ? "it was deleted" : "its owner changed", now);
    return;
  }
  const auto view = children_.view(id);
  child.in_table = view.has_value();
  const bool is_kept = declarations_.is_cordoned() ||
                       (fallbacks_.is_declined(id) && members_.ring()->has(members_.self()));
  if (!view || (is_kept && !over)) return;
  const bool runs = view->state == Supervisor::ChildState::running;
  const bool down = view->state == Supervisor::ChildState::down;
  if (down && !holders_.are_inferred() && declarations_.went_to(id, now) == members_.self())
    retries_.later({id, "it was terminated just now", Failure::Tell::late}, now);
  else if (down) effects_.add(MgrDelete{id});
  else if (local()->awaits_attempt(id)) effects_.add(MgrStop{id});
  else if (runs && child.owner->is_atom() && !over) handoffs_.schedule().queue_move(id);
  else if (runs && !endings_.is_deposed(id)) {
    if (!over && !saved_->has_state(id))
      effects_.add(handoff::Dropped{id, "the member that it is pinned to owns no children"});
    effects_.add(MgrStop{id});
  } else if (!open_.in.contains(id))
    retries_.later({id, "it is starting or stopping", Failure::Tell::late}, now);
}

// ---- starts -----------------------------------------------------------------------------------

void ChildManager::end_requested(const Term& id, Instant now) {
  declarations_.note_went(id, members_.self(), now);
  starts_.cancel(id);
}

void ChildManager::pump(Instant now) {
  if (status_.stands_down) drop(Dropping::changed, kInMinority, now);
  children_.absorb_changes();
  follow_table(now);
  pump_directory(now);
  pump_handoffs(now);
  pump_directory(now);
  holders_.asks().send();
  starts_.pump(now);
  if (!open_.effects.empty()) pump_handoffs(now);
}

void ChildManager::start_done(const Term& id, const Term& result, Instant now) {
  starts_.finish(id, result, now);
  KnownChild* const child = children_.find(id);
  if (child && child->is_redefined) handoffs_.schedule().review(id);
  if (child && child->owner && !children_.is_ours(child)) place_elsewhere(id, *child, now);
  // A fallback has started it, so it is awaited from here on.
  if (children_.is_ours(child) && holders_.find(id) && !children_.view(id) && !retries_.find(id))
    starts_.queue(id);
  declarations_.release_if_gone(id, now);
  pump(now);
}

void ChildManager::send_back(const Term& id, const std::string& crash, Instant now) {
  const KnownChild* const child = children_.find(id);
  if (!children_.is_ours(child) || !child->wanted || open_.contains(id)) return;

  effects_.report(SupReport::Level::error, id,
                  " keeps crashing on this C node, so it goes back to a BEAM member: " + crash);
  fallbacks_.send_back(id, crash);
  if (children_.view(id)) endings_.remove_entry(id);
  else starts_.queue(id);
  pump(now);
}

void ChildManager::delegation_begun(const Term& id, Instant now) {
  release_if_gone(id, now);
  pump(now);
}

void ChildManager::release_if_gone(const Term& id, Instant now) {
  if (fallbacks_.find(id) && !children_.view(id) && !open_.contains(id)) fallbacks_.erase(id);
  declarations_.release_if_gone(id, now);
}

void ChildManager::run_retries(Instant now) {
  for (const Term& id : retries_.due(now)) {
    KnownChild* const child = children_.find(id);
    const bool busy = children_.is_busy(id);
    if (child && child->is_redefined) handoffs_.schedule().review(id);
    if (children_.is_ours(child) && child->wanted) {
      if (!busy && !open_.contains(id)) starts_.queue(id);
      else if (children_.running(id) && !child->is_redefined) retries_.erase(id);
    } else if (!child || !child->owner || children_.is_ours(child) || !children_.view(id)) {
      retries_.erase(id);
    } else if (!open_.out.contains(id)) {
      place_elsewhere(id, *child, now);
    }
  }
}

// ---- views -----------------------------------------------------------------------------------

void ChildManager::await_view(Instant now) {
  const bool were_inferred = holders_.are_inferred();
  holders_.await_view();
  declarations_.end_view();
  if (!were_inferred) return;
  starts_.queue_all({holders_.asks().ids().begin(), holders_.asks().ids().end()});
  holders_.asks().clear();
  members_.follow_views(true, now);
}

void ChildManager::fence(Instant now) {
  drop(Dropping::all, "this member was declared down", now);
  pump(now);
}

void ChildManager::view_activated(ViewNumber view, NodeSet runners, Instant now) {
  handoffs_.view_activated(runners, now);
  runners.erase(members_.self());
  holders_.begin_view(view, std::move(runners));
  pump(now);
}

void ChildManager::infer_ownership(Instant now) {
  if (holders_.are_inferred()) return;
  holders_.infer();
  declarations_.end_view();
  members_.follow_views(false, now);
  handoffs_.views_ended(now);
  starts_.ask_for_all(now);
}

// ---- declaring -------------------------------------------------------------------------------

void ChildManager::pump_directory(Instant now) {
  // Who holds a child is open from its commit until the answer.
  if (holders_.is_declaration_due() && local() && open_.out.undecided().empty() &&
      !open_.in.adopts_any()) {
    if (status_.is_leaving && mutated(Mutation::no_probe)) declarations_.declare({}, now);
    else declarations_.declare(declarations_.held_for_others(now), now);
  }
  if (!holders_.take_completion()) return;
  handoffs_.open_arrivals();
  starts_.queue_awaited();
  retries_.all_are_due(now);
}

// Takes up what has happened in the supervisor's table.
void ChildManager::follow_table(Instant now) {
  if (!local()) return;
  const RecentChanges& changes = local()->recent_changes();
  const std::uint64_t followed_until = std::exchange(followed_until_, changes.count());
  if (holders_.asks().size() == 0 && !watches_table()) return;
  std::vector<Term> ids;
  if (!changes.since(followed_until, ids)) {
    ids.assign(holders_.asks().ids().begin(), holders_.asks().ids().end());
    ids.insert(ids.end(), open_.out.ids().begin(), open_.out.ids().end());
    for (const Term& id : declarations_.ids()) ids.push_back(id);
    for (const Term& id : endings_.passivating()) ids.push_back(id);
  }
  for (const Term& id : ids) {
    const auto view = children_.running(id);
    // A legacy member hands a child over by starting it here itself.
    if (view) holders_.asks().erase(id);
    if (open_.out.contains(id)) handoffs_.source().instance_is(id, view ? view->pid : Term(), now);
    follow_passivation(id, now);
    release_if_gone(id, now);
  }
}

// ---- what other members say ------------------------------------------------------------------

void ChildManager::handle_holds(const Term& node, const PeerHolds& holds, Instant now) {
  for (const Term& id : holds.deleted) deleted_elsewhere(id, now);
  holders_.on_declaration(node, holds);
}

void ChildManager::handle_released(const Term& node, const PeerReleased& released, Instant now) {
  holders_.remove(node, released.id);
  if (released.deleted) {
    deleted_elsewhere(released.id, now);
    fallbacks_.forget_crashes(released.id);
  }
  if (starts_.stop_awaiting(released.id)) {
    if (KnownChild* const child = children_.find(released.id)) child->has_just_run_elsewhere = true;
    starts_.queue(released.id);
  }
  handoffs_.schedule().released(released.id);
}

// The child's list hears of a deletion only after its holder has answered.
void ChildManager::deleted_elsewhere(const Term& id, Instant now) {
  KnownChild* const child = children_.find(id);
  if (!child || !child->wanted || children_.is_busy(id) || starts_.is_starting(id)) return;
  names_.deleted(id, now);
  child->take_turn();
}

// Whoever asks owns the child and is ready for it: a move that waits for its next try begins now.
// Of one that is `here` the asker is offered the child, or it asks again.
void ChildManager::handle_ask(const Term& node, const PeerAsk& ask, Instant now) {
  PeerAnswer answer{effects_.supervisor(), {}, {}};
  for (const Term& id : ask.ids) {
    KnownChild* const child = children_.find(id);
    // The asker may not know yet the member that has it, nor may that one know the asker.
    const Term to = child ? declarations_.went_to(id, now) : Term();
    const bool went = to == members_.self() || (to.is_atom() && to != node && members_.is_up(to));
    const bool here = went || children_.is_busy(id) || open_.contains(id) ||
                      starts_.is_starting(id) ||
                      (child && child->is_queued() && holders_.are_inferred());
    (here ? answer.here : answer.not_here).push_back(id);
    const Retries::Retry* const retry = retries_.find(id);
    if (!retry || !retry->last.when_asked || !child || !child->is_owned_by(node) ||
        open_.out.contains(id))
      continue;
    retries_.erase(id);
    place_elsewhere(id, *child, now);
  }
  effects_.add(MgrSend{node, std::move(answer)});
}

// ---- handoffs --------------------------------------------------------------------------------

void ChildManager::received(const Term& node, std::span<const handoff::Message> messages,
                            Instant now) {
  for (const handoff::Message& message : messages) handoffs_.deliver(node, message, now);
  pump(now);
}

void ChildManager::command_done(const handoff::Ticket& ticket, const handoff::Done& done,
                                Instant now) {
  handoffs_.done(ticket, done, now);
  pump(now);
}

// A child whose handoff has ended is placed before the next handoffs begin.
void ChildManager::pump_handoffs(Instant now) {
  for (bool more = true; more;) {
    const ChildHandoffs::Progress progress = handoffs_.pump(now);
    for (const auto& outcome : progress.outcomes) place_after(outcome, now);
    for (const auto& arrival : progress.arrivals) place_after(arrival, now);
    handoffs_.begin_due(now);
    more = progress.is_made || !open_.effects.empty();
  }
}

void ChildManager::place_after(const handoff::Outcome& outcome, Instant now) {
  const Term& id = outcome.id;
  const bool is_local = outcome.target == members_.self();
  KnownChild* const child = children_.find(id);
  if (!child || status_.stands_down) return;
  child->in_table = true;
  if (!child->wanted && !children_.is_busy(id)) {
    if (!open_.contains(id)) children_.forget(id);
  } else if (children_.is_ours(child) && !children_.view(id)) {
    child->take_turn();
    starts_.ask_or_queue(id, outcome.failure ? members_.self() : outcome.target, now);
  } else if (is_local && child->owner && !children_.is_ours(child) && !retries_.find(id)) {
    place_elsewhere(id, *child, now);
  }
}

void ChildManager::place_after(const handoff::Target::Arrival& arrival, Instant now) {
  const Term& id = arrival.id;
  KnownChild* const child = children_.find(id);
  if (!child) return;
  // No handoff of an instance here begins while another one is being merged into it.
  if (!children_.is_ours(child) && (arrival.arrived || (child->owner && children_.running(id))))
    place(id, *child, now, false);
  else if (!arrival.arrived && child->wanted && children_.is_ours(child) && !children_.is_busy(id))
    starts_.ask_or_queue(id, arrival.source, now);
}

// ---- instances that end -----------------------------------------------------------------------

void ChildManager::claim_lost(const Term& id, Instant now) {
  if (saved_->standing(id) != Standing::stale) return;
  handoffs_.claim_lost(id, now);
  pump(now);
}

// After a deposition, or because nobody named it; then it may have been named again meanwhile.
void ChildManager::stopped(const Term& id, Instant now) {
  endings_.stopped(id);
  release_if_gone(id, now);
  if (KnownChild* const child = children_.find(id); child && !child->wanted) {
    if (!open_.contains(id)) children_.forget(id);
  } else if (child) {
    if (!child->is_queued()) child->turn = StartTurn::due;
    child->in_table = true;
    if (!status_.stands_down) place(id, *child, now, false);
  }
  pump(now);
}

// An instance that crashes meanwhile is restarted, and may have missed its handoff.
void ChildManager::follow_passivation(const Term& id, Instant now) {
  if (!endings_.finish_passivation(id)) return;
  KnownChild* const child = children_.find(id);
  if (!child) return;
  if (!children_.view(id)) children_.forget(id);
  else if (child->owner && !children_.is_ours(child)) place_elsewhere(id, *child, now);
}

// ---- queries ---------------------------------------------------------------------------------

bool ChildManager::drained() const {
  if (!status_.is_leaving) return false;
  return !local() || open_.out.size() + local()->active() + local()->starting() == 0;
}

bool ChildManager::nobody_takes(Instant now) const {
  if (!status_.is_leaving || !local() || now - status_.leaving_since < kLastTries ||
      open_.size() > 0)
    return false;
  if (members_.nobody()) return true;
  bool hopeless = true;
  local()->for_each([&](const Supervisor::View& view) {
    if (view.state == Supervisor::ChildState::down) return;
    const KnownChild* const child = children_.find(view.spec.id);
    if (child && !child->has_position()) return;  // it has no owner at all
    const Retries::Retry* const retry = retries_.find(view.spec.id);
    hopeless = hopeless && retry && retry->last.hopeless && now - retry->since >= kLastTries / 2;
  });
  return hopeless;
}

PlacementReport ChildManager::report() const {
  return PlacementReport({members_, children_, starts_, retries_, holders_, handoffs_.schedule(),
                          open_.out, open_.in, status_.is_settled, status_.is_leaving});
}

std::vector<MgrEffect> ChildManager::take_effects() { return effects_.take(); }

}  // namespace supervisorring
