// Which children ChildManager hands off, which it takes, and what follows from each outcome.
#include <algorithm>

#include "cluster/crdt/mutation.h"
#include "placement/manager/child_manager.h"

namespace supervisorring {

namespace {

template <class... Steps>
bool is_any_of(const handoff::Step& step) {
  return (std::holds_alternative<Steps>(step) || ...);
}

// For an instance that has terminated, and may have been paused.
handoff::Command release_held_requests(const Term& id) {
  return {{handoff::Side::source, id, {}}, handoff::Resume{}};
}

}  // namespace

// ---- inputs ----------------------------------------------------------------------------------

void ChildManager::received(const Term& node, std::span<const handoff::Message> messages,
                            Instant now) {
  for (const handoff::Message& message : messages) deliver(node, message, now);
  pump(now);
}

void ChildManager::deliver(const Term& node, const handoff::Message& message, Instant now) {
  using namespace handoff;
  if (is_any_of<Offer, Open, Abort>(message.step)) return in_.received(node, message);
  if (!is_any_of<Commit>(message.step)) return out_.received(node, message, now);
  const auto view = children_.running(message.id);
  in_.commit(node, message, objection_to_commit(node, message.id), view ? view->pid : Term());
}

void ChildManager::command_done(const handoff::Ticket& ticket, const handoff::Done& done,
                                Instant now) {
  if (ticket.side == handoff::Side::source) out_.done(ticket, done, now);
  else in_.done(ticket, done);
  pump(now);
}

void ChildManager::take_over_handoff(const Term& id, const Term& record, Instant now) {
  out_.take_over(id, record, now);
}

// Passes on what both halves of the state machine have produced, until neither has more.
void ChildManager::pump_handoffs(Instant now) {
  for (bool more = true; more;) {
    admit_offers();
    more = !handoff_effects_.empty();
    for (handoff::Effect& effect : std::exchange(handoff_effects_, {})) {
      const auto* const send = std::get_if<handoff::Send>(&effect);
      if (send && send->node == members_.self()) deliver(send->node, send->message, now);
      else std::visit([this](auto& each) { effects_.add(std::move(each)); }, effect);
    }
    for (const handoff::Outcome& outcome : out_.take_outcomes())
      more = true, conclude(outcome, now);
    for (const auto& arrival : in_.take_arrivals()) more = true, conclude(arrival, now);
    review_instances(now);
    out_.admit_queued(now);
    begin_handoffs(now);
    more = more || !handoff_effects_.empty();
  }
}

// ---- away from here --------------------------------------------------------------------------

// A member that gives all its children away is in a hurry. Its successors start as many at once as
// they would if it failed.
std::size_t ChildManager::most_handoffs() const {
  const bool all_have_to_go = !members_.nobody() && !members_.ring()->has(members_.self());
  const std::size_t starts = all_have_to_go ? max_starts_ * members_.ring()->size() : 0;
  return std::clamp(starts, kMaxMovesInFlight, kMaxMovesOfLeaver);
}

std::size_t ChildManager::room_for_handoffs(Instant now) const {
  if (to_move_.empty()) return 0;
  const std::size_t most = most_handoffs();
  if (out_.size() >= most) return 0;
  const bool is_wave_under_way = out_.begun_since(now - handoff::kWaveInterval, most) > most / 2;
  return is_wave_under_way ? 0 : most - out_.size();
}

void ChildManager::begin_handoffs(Instant now) {
  const bool may = ownership_ == Ownership::inferred || declaration_ == Declaration::sent;
  const std::size_t limit = out_.size() + room_for_handoffs(now);
  while (may && local_ && !stood_down_ && !ring_will_change_ && !to_move_.empty() &&
         out_.size() < limit) {
    const Term id = to_move_.begin()->first;
    const KnownChild* const child = children_.find(id);
    const bool goes = child && child->owner && !is_ours(child) && moves(*child) && !moves(id) &&
                      !ending_.contains(id) && !passivating_.contains(id) &&
                      children_.running(id).has_value();
    const auto trial = goes ? trial_for(id, *child->owner) : std::nullopt;
    if (trial && trials_.is_awaited(*trial, now)) return;
    if (goes && move_rate_ && !move_rate_->take(now)) return;
    to_move_.erase(to_move_.begin());
    if (goes && is_over(id, *child)) effects_.add(MgrStop{id});
    else if (goes) hand_off(id, *child->owner, now);
  }
}

void ChildManager::hand_off(const Term& id, const Term& target, Instant now) {
  const PeerKind kind = members_.kind_of(target);
  if (kind == PeerKind::unknown)
    return retries_.later(
        {id, to_text(target) + " has not said yet what it runs", Failure::Tell::late}, now);
  if (kind == PeerKind::lacks_it)
    return retries_.later(
        {id, to_text(target) + " does not run the supervisor", Failure::Tell::late, true}, now);
  if (!saved_->is_claimed(id))
    return retries_.later({.id = id,
                           .why = "the store has yet to confirm that it is held here",
                           .tell = Failure::Tell::late,
                           .cause = Failure::Cause::store},
                          now);
  if (ownership_ == Ownership::recorded) declared_to_.try_emplace(id, target);
  if (mutated(Mutation::stop_before_start)) return effects_.add(MgrStop{id});
  begin_handoff(id, target, handoff::Purpose::move, now);
}

void ChildManager::begin_handoff(const Term& id, const Term& target, handoff::Purpose purpose,
                                 Instant now) {
  using namespace handoff;
  const Supervisor::View view = *children_.running(id);
  const bool native = !native_ || native_(view.spec);
  const PeerKind kind = members_.kind_of(target);
  Plan plan{id, to_wire(view.spec), {view.pid, view.pid, native}, target};
  plan.purpose = purpose;
  plan.peer = kind == PeerKind::legacy ? Peer::legacy : Peer::current;
  plan.beside_beam = native_ != nullptr;
  plan.on_demand = view.spec.is_on_demand();
  // Between C nodes the state travels with the commit, and not through the store.
  const bool by_state =
      !plan.beside_beam && (target == members_.self() || kind == PeerKind::runs_it);
  if (const auto trial = trial_for(id, target)) {
    plan.may_passivate = trials_.has_passed(*trial);
    trials_.begin(id, *trial, now);
  }
  if (purpose == Purpose::replay) plan.order = Order::start_first;
  else if (local_->flags().handoff == HandoffOrder::stop_first) plan.order = Order::stop_first;
  else if (plan.may_passivate || (saved_->has(id) && !by_state && !mutated(Mutation::early_read)))
    plan.order = Order::pause_first;
  out_.begin(std::move(plan), now);
}

void ChildManager::conclude(const handoff::Outcome& outcome, Instant now) {
  const Term& id = outcome.id;
  const bool local = outcome.target == members_.self();
  // The source has left such an instance paused. The end of a replay may change its standing.
  const bool is_stale = outcome.failure && saved_->standing(id) == Standing::stale;
  trials_.conclude(outcome);
  if (local) {
    conclude_local(outcome);
  } else if (outcome.passivated) {
    history_.moves.add(outcome.took);
    retries_.erase(id);
  } else if (!outcome.failure) {
    history_.moves.add(outcome.took);
    note_went(id, outcome.target, now);
    retries_.erase(id);
    if (const auto declared = declared_to_.find(id);
        declared != declared_to_.end() && declared->second == outcome.target)
      declared_to_.erase(declared);
    // An instance that was restarted meanwhile is not the one whose state has moved.
    if (children_.is_busy(id)) depose(id);
  } else if (local_ && !stood_down_) {
    const auto tell = outcome.transient ? Failure::Tell::late : Failure::Tell::now;
    retries_.later({id, "move to " + to_text(outcome.target) + ": " + *outcome.failure, tell, false,
                    outcome.transient},
                   now);
    if (mutated(Mutation::stop_after_failure)) depose(id);
  }
  if (is_stale) {
    depose(id);
    if (local_ && !ending_.contains(id)) effects_.add(release_held_requests(id));
  } else if (!local || !outcome.failure || outcome.transient ||
             outcome.purpose == handoff::Purpose::replay) {
    to_review_.try_emplace(id);
  }
  release_if_gone(id, now);

  KnownChild* const child = children_.find(id);
  if (!child || stood_down_) return;
  child->in_table = true;
  if (!child->wanted && !children_.is_busy(id)) {
    if (!moves(id)) children_.forget(id);
  } else if (is_ours(child) && !children_.view(id)) {
    child->seen_here = true;
    ask_or_start(id, outcome.failure ? members_.self() : outcome.target, now);
  } else if (local && child->owner && !is_ours(child) && !retries_.find(id)) {
    place_elsewhere(id, *child, now);
  }
}

void ChildManager::conclude_local(const handoff::Outcome& outcome) {
  const Term& id = outcome.id;
  if (outcome.transient) return;
  if (outcome.purpose == handoff::Purpose::replay) {
    saved_->settle(id);
    if (outcome.failure)
      effects_.add(handoff::Dropped{id, "its checkpoints diverged: " + *outcome.failure});
  } else if (outcome.failure && saved_->standing(id) != Standing::unsaved) {
    depose(id);  // a restart from its checkpoint gets a new epoch, too
  } else if (outcome.failure) {
    effects_.report(SupReport::Level::error, id,
                    " keeps an epoch that is not the highest: " + *outcome.failure);
  }
}

void ChildManager::note_went(const Term& id, const Term& to, Instant now) {
  while (!went_.empty() && now - went_.begin()->second.at >= kWentJustNow)
    went_.erase(went_.begin());
  went_.erase(id);
  went_.try_emplace(id, now, to);
}

Term ChildManager::went_to(const Term& id, Instant now) const {
  const auto went = went_.find(id);
  return went == went_.end() || now - went->second.at >= kWentJustNow ? Term() : went->second.to;
}

// ---- to here ---------------------------------------------------------------------------------

void ChildManager::admit_offers() {
  const bool refuses_all = !local_ || stood_down_ || leaving_;
  if (!knows_holders() && !refuses_all) return;
  for (const handoff::Target::Offered& offered : in_.take_offers()) admit(offered);
}

void ChildManager::admit(const handoff::Target::Offered& offered) {
  auto checked = check_child_spec(offered.offer.spec,
                                  local_ ? local_->flags().auto_shutdown : AutoShutdown::never);
  if (auto* reason = std::get_if<Term>(&checked))
    return in_.refuse(offered, Term::binary(to_text(*reason, 200)));
  const SharedSpec spec(std::move(std::get<ChildSpec>(checked)));
  const Term& id = offered.id;
  if (spec->id != id) return in_.refuse(offered, Term::binary("the spec has another id"));
  if (!local_ || local_->stopping() || stood_down_) return in_.refuse(offered, atom("not_ready"));
  if (in_.contains(id)) return in_.refuse(offered, atom("busy"));
  if (offered.source == members_.self()) return in_.accept(offered);

  if (leaving_) return in_.refuse(offered, atom("not_ready"));
  KnownChild& child = children_.add(spec);
  if (!settled_) return in_.refuse(offered, atom("not_ready"));
  if (owner_of(child) != members_.self()) return in_.refuse(offered, atom("not_owner"));
  child.owner = children_.name(members_.self());
  child.seen_here = true;
  if (ownership_ == Ownership::recorded) directory_.add(offered.source, id);
  const auto view = local_->find(id);
  if (out_.contains(id) || starting_.contains(id) || ending_.contains(id) ||
      passivating_.contains(id))
    return in_.refuse(offered, atom("busy"));
  if (view && view->state == Supervisor::ChildState::running && !saved_->arbitrates()) {
    effects_.report(SupReport::Level::notice, id,
                    " ran twice: " + to_text(view->pid) + " here stays, the instance on " +
                        to_text(offered.source) + " is stopped");
    return in_.merge(offered, view->pid);
  }
  if (view && view->state != Supervisor::ChildState::down) return in_.refuse(offered, atom("busy"));
  if (view) effects_.add(MgrDelete{id});
  if (offered.offer.intent != handoff::Intent::ask) asks_.erase(id);
  in_.accept(offered);
}

Term ChildManager::objection_to_commit(const Term& source, const Term& id) {
  if (!local_ || local_->stopping() || stood_down_) return atom("not_ready");
  if (source == members_.self() || !in_.contains(id)) return {};
  if (in_.merges(id)) return saved_->standing(id) == Standing::stale ? atom("stale") : Term();
  const KnownChild* const child = children_.find(id);
  return child && !leaving_ && owner_of(*child) == members_.self() ? Term() : atom("not_owner");
}

void ChildManager::conclude(const handoff::Target::Arrival& arrival, Instant now) {
  const Term& id = arrival.id;
  if (arrival.source == members_.self() || stood_down_) return;
  to_review_.try_emplace(id);
  if (arrival.arrived) {
    directory_.release(arrival.source, id);
    awaited_.erase(id);
    retries_.erase(id);
  }
  KnownChild* const child = children_.find(id);
  if (!child) return;
  // No handoff of an instance here begins while another one is being merged into it.
  if (!is_ours(child) && (arrival.arrived || (child->owner && children_.running(id))))
    place(id, *child, now, false);
  else if (!arrival.arrived && child->wanted && is_ours(child) && !children_.is_busy(id))
    ask_or_start(id, arrival.source, now);
}

// ---- instances that others have overtaken ----------------------------------------------------

void ChildManager::review_instances(Instant now) {
  if (!knows_holders() || stood_down_) return;
  const auto review_first = [&](auto& ids) {
    const Term id = ids.begin()->first;
    ids.erase(ids.begin());
    review_instance(id, now);
  };
  while (!to_review_with_room_.empty() && out_.size() < most_handoffs())
    review_first(to_review_with_room_);
  while (!to_review_.empty()) review_first(to_review_);
}

void ChildManager::review_instance(const Term& id, Instant now) {
  if (!children_.running(id) || moves(id) || ending_.contains(id) || passivating_.contains(id))
    return;
  const auto hand_off_here = [&](handoff::Purpose purpose) {
    if (out_.size() < most_handoffs()) begin_handoff(id, members_.self(), purpose, now);
    else to_review_with_room_.try_emplace(id);
  };
  const Standing standing = saved_->standing(id);
  // A server on demand is not among the known children until the ring changes.
  const KnownChild* const child = children_.find(id);
  const Result<Term> owner = owner_of(id);
  const bool ours = child ? is_ours(child) : owner && *owner == members_.self();
  if (standing == Standing::stale) depose(id);
  else if (directory_.holder(id)) duplicated_.insert(id);
  else if (standing == Standing::diverged && ours && !mutated(Mutation::no_merge))
    hand_off_here(handoff::Purpose::replay);
  else if (saved_->is_outranked(id) && (ours || retries_.find(id)) && saved_->is_claimed(id))
    hand_off_here(handoff::Purpose::move);
}

void ChildManager::claim_lost(const Term& id, Instant now) {
  if (saved_->standing(id) != Standing::stale) return;
  if (children_.is_busy(id) && !ending_.contains(id) && !saved_->has_state(id) &&
      !(local_ && local_->flags().on_demand))
    effects_.add(handoff::Dropped{id, "another member has claimed it"});
  if (out_.contains(id)) out_.cancel(id, "another member has claimed it", now);
  else if (!in_.contains(id)) depose(id);
  pump(now);
}

void ChildManager::depose(const Term& id) {
  if (children_.is_busy(id) && ending_.insert(id).second) effects_.add(MgrStop{id});
}

// After a deposition, or because nobody named it; then it may have been named again meanwhile.
void ChildManager::stopped(const Term& id, Instant now) {
  if (ending_.erase(id) > 0 && !moves(id)) effects_.add(release_held_requests(id));
  release_if_gone(id, now);
  if (KnownChild* const child = children_.find(id); child && !child->wanted) {
    if (!moves(id)) children_.forget(id);
  } else if (child) {
    child->seen_here = false;
    child->in_table = true;
    if (!stood_down_) place(id, *child, now, false);
  }
  pump(now);
}

}  // namespace supervisorring
