#include "placement/manager/child_handoffs.h"

#include "cluster/crdt/mutation.h"

namespace supervisorring {

namespace {

template <class... Steps>
bool is_any_of(const handoff::Step& step) {
  return (std::holds_alternative<Steps>(step) || ...);
}

bool is_server_spec(const Term& spec) {
  const auto checked = check_child_spec(spec, std::nullopt);
  return std::holds_alternative<ChildSpec>(checked) && std::get<ChildSpec>(checked).is_on_demand();
}

}  // namespace

ChildActivity ChildHandoffs::activity(const Term& id) const {
  if (out_.contains(id)) return ChildActivity::moving_out;
  if (in_.contains(id)) return ChildActivity::moving_in;
  if (parts_.endings.is_deposed(id)) return ChildActivity::ending;
  if (parts_.endings.is_passivating(id)) return ChildActivity::passivating;
  return parts_.starts.is_starting(id) ? ChildActivity::starting : ChildActivity::idle;
}

// A child counts as starting for a moment after it has begun to run.
bool ChildHandoffs::may_hand_off(const Term& id) const {
  const ChildActivity doing = activity(id);
  return (doing == ChildActivity::idle || doing == ChildActivity::starting) &&
         parts_.children.running(id);
}

std::optional<Term> ChildHandoffs::refused_child() const {
  if (!local() || local()->has_run_plain_child()) return std::nullopt;
  // The holders are unknown for a moment in each new view.
  for (const Term& id : refused_here_)
    if (!parts_.holders.are_known() || parts_.holders.find(id)) return id;
  return std::nullopt;
}

// ---- inputs ----------------------------------------------------------------------------------

void ChildHandoffs::deliver(const Term& node, const handoff::Message& message, Instant now) {
  using namespace handoff;
  if (is_any_of<Offer, Piece, Open, Abort>(message.step)) return in_.received(node, message);
  if (!is_any_of<handoff::Commit>(message.step)) return out_.received(node, message, now);
  const auto view = parts_.children.running(message.id);
  in_.commit(node, message, objection_to_commit(node, message.id), view ? view->pid : Term());
}

void ChildHandoffs::done(const handoff::Ticket& ticket, const handoff::Done& done, Instant now) {
  if (ticket.side == handoff::Side::source) out_.done(ticket, done, now);
  else in_.done(ticket, done);
}

void ChildHandoffs::supervisor_ended(Instant now) {
  out_.abandon_all("the supervisor is being restarted", now);
  in_.abandon_all(atom("supervisor_restarting"));
  out_.forget_all();
  refusals_ = {};
}

void ChildHandoffs::abandon_all(const std::string& why, Instant now) {
  schedule_.cancel_moves();
  out_.abandon_all(why, now);
  in_.abandon_all(atom("not_ready"));
}

void ChildHandoffs::peer_gone(const Term& node, Instant now) {
  out_.interrupted(node, now);
  in_.interrupted(node);
  refusals_.forget(node);
}

void ChildHandoffs::peer_reconnected(const Term& node, Instant now) {
  peer_gone(node, now);
  if (parts_.holders.are_inferred()) {
    out_.repeat_commits(node);
    in_.open_all(node);
  }
}

void ChildHandoffs::peer_lost(const Term& node, Instant now) {
  out_.lost(node, now);
  in_.interrupted(node);
  in_.open_all(node);
}

void ChildHandoffs::view_activated(const NodeSet& runners, Instant now) {
  for (const Term& node : out_.undecided())
    if (runners.contains(node)) out_.repeat_commits(node);
    else out_.lost(node, now);
  for (const Term& id : std::vector<Term>(out_.ids().begin(), out_.ids().end()))
    if (out_.contains(id) && !runners.contains(out_.target(id)))
      out_.lost(Term(out_.target(id)), now);
  for (const Term& node : in_.sources())
    if (!runners.contains(node)) in_.interrupted(node);

  schedule_.begin_view();
  for (const Term& id : parts_.saved->take_contested()) {
    if (parts_.saved->standing(id) == Standing::stale && !parts_.open.contains(id))
      parts_.endings.depose(id);
    else schedule_.review(id);
  }
}

void ChildHandoffs::views_ended(Instant now) {
  // These have waited for a next view, which does not come now.
  for (const Term& node : out_.undecided())
    if (parts_.members.is_up(node)) out_.repeat_commits(node);
    else out_.lost(node, now);
  open_arrivals();
}

void ChildHandoffs::open_arrivals() {
  // An `open` of another member may have been lost. That of this one is still to come.
  for (const Term& node : in_.sources())
    if (node != self()) in_.open_all(node);
}

void ChildHandoffs::claim_lost(const Term& id, Instant now) {
  if (parts_.children.is_busy(id) && !parts_.endings.is_deposed(id) &&
      !parts_.saved->has_state(id) && !(local() && local()->flags().on_demand))
    parts_.effects.add(handoff::Dropped{id, "another member has claimed it"});
  if (out_.contains(id)) out_.cancel(id, "another member has claimed it", now);
  else if (!in_.contains(id)) parts_.endings.depose(id);
}

ChildHandoffs::Progress ChildHandoffs::pump(Instant now) {
  admit_offers();

  const bool had_effects = !parts_.open.effects.empty();
  for (handoff::Effect& effect : std::exchange(parts_.open.effects, {})) {
    const auto* const send = std::get_if<handoff::Send>(&effect);
    if (send && send->node == self()) deliver(send->node, send->message, now);
    else std::visit([this](auto& each) { parts_.effects.add(std::move(each)); }, effect);
  }

  Progress progress{out_.take_outcomes(), in_.take_arrivals()};
  progress.is_made = had_effects || !progress.outcomes.empty() || !progress.arrivals.empty();
  // A handoff within this member is concluded by its outcome.
  std::erase_if(progress.arrivals, [this](const handoff::Target::Arrival& arrival) {
    return arrival.source == self() || parts_.status.stands_down;
  });
  for (const auto& outcome : progress.outcomes) conclude(outcome, now);
  for (const auto& arrival : progress.arrivals) conclude(arrival);

  // A new view would fail the handoffs to fallbacks that are still open.
  if (out_.size() + schedule_.queued_count() == 0 && std::exchange(has_passed_on_, false))
    parts_.effects.add(MgrRenewView{});
  return progress;
}

void ChildHandoffs::begin_due(Instant now) {
  if (parts_.holders.are_known() && !parts_.status.stands_down)
    while (const auto id = schedule_.next_review()) review_instance(*id, now);
  out_.admit_queued(now);
  if (!parts_.declarations.is_cordoned())
    for (const Term& id : refusals_.take_due(now)) schedule_.queue_move(id);
  begin_moves(now);
}

// ---- handoffs from this member ---------------------------------------------------------------

void ChildHandoffs::begin_moves(Instant now) {
  if (!local() || parts_.status.stands_down ||
      !(parts_.holders.are_inferred() || parts_.holders.has_declared()))
    return;

  const auto check = [this](const Term& id) -> std::optional<HandoffSchedule::Move> {
    const KnownChild* const child = parts_.children.find(id);
    if (!parts_.children.belongs_elsewhere(child) || !may_hand_off(id)) return std::nullopt;
    const Term target = target_of(id, *child->owner);
    return HandoffSchedule::Move{id, target, trial_for(id, target)};
  };
  schedule_.begin_moves(now, check, [this, now](const HandoffSchedule::Move& move) {
    if (parts_.names.is_over(move.id, *parts_.children.find(move.id)))
      parts_.effects.add(MgrStop{move.id});
    else hand_off(move.id, move.target, now);
  });
}

// A member that has to give the child up tries the fallbacks in turn. An owner that has not
// declined it gets every other attempt.
Term ChildHandoffs::target_of(const Term& id, const Term& owner) const {
  const Fallbacks::Kept* const kept = parts_.fallbacks.find(id);
  if (kept == nullptr || !can_fall_back_ || !parts_.holders.are_recorded() ||
      parts_.members.ring()->has(self()))
    return owner;
  const bool is_declined = !kept->declined.is_nil();
  if (!is_declined && kept->failures % 2 == 0) return owner;

  std::vector<Term> fallbacks;
  for (const Term& node : parts_.holders.others())
    if (node != owner && parts_.members.ring()->has(node) && can_fall_back_(node))
      fallbacks.push_back(node);
  if (fallbacks.empty()) return owner;
  const std::uint64_t turn = is_declined ? kept->failures : kept->failures / 2;
  return fallbacks[(id.hash() + turn) % fallbacks.size()];
}

bool ChildHandoffs::is_fallback(const Term& id, const Term& target) const {
  const Fallbacks::Kept* const kept = parts_.fallbacks.find(id);
  return kept != nullptr && target != kept->owner && target != self();
}

void ChildHandoffs::hand_off(const Term& id, const Term& target, Instant now) {
  const PeerKind kind = parts_.members.kind_of(target);
  if (kind == PeerKind::unknown)
    return parts_.retries.later(
        {id, to_text(target) + " has not said yet what it runs", Failure::Tell::late}, now);
  if (kind == PeerKind::lacks_it)
    return parts_.retries.later(
        {id, to_text(target) + " does not run the supervisor", Failure::Tell::late, true}, now);
  if (!parts_.saved->is_claimed(id))
    return parts_.retries.later({.id = id,
                                 .why = "the store has yet to confirm that it is held here",
                                 .tell = Failure::Tell::late,
                                 .cause = Failure::Cause::store},
                                now);
  // A member that has to give all its children away cannot wait for its turns.
  if (parts_.members.ring()->has(self()) && !parts_.children.running(id)->spec.is_on_demand())
    if (const auto why = refusals_.hold_back(id, target, now)) {
      if (parts_.retries.find(id) != nullptr) return;
      return parts_.retries.later(
          {id, to_text(target) + " is offered one child at a time, since it has " + *why,
           Failure::Tell::late},
          now);
    }

  if (parts_.holders.are_recorded())
    parts_.declarations.hold_for(id, *parts_.children.find(id)->owner);
  if (mutated(Mutation::stop_before_start)) return parts_.effects.add(MgrStop{id});
  begin_handoff(id, target, handoff::Purpose::move, now);
}

void ChildHandoffs::begin_handoff(const Term& id, const Term& target, handoff::Purpose purpose,
                                  Instant now) {
  using namespace handoff;
  const Supervisor::View view = *parts_.children.running(id);
  const bool native = !native_ || native_(view.spec, view.pid);
  const PeerKind kind = parts_.members.kind_of(target);
  const Term spec = parts_.names.static_spec(id) ? marked_static(view.spec) : to_wire(view.spec);
  Plan plan{id, spec, {view.pid, view.pid, native}, target};
  plan.purpose = purpose;
  plan.peer = kind == PeerKind::legacy ? Peer::legacy : Peer::current;
  plan.beside_beam = native_ != nullptr;
  plan.on_demand = view.spec.is_on_demand();
  plan.is_fallback = is_fallback(id, target);

  // Between C nodes the state travels with the commit, and not through the store.
  const bool by_state = !plan.beside_beam && (target == self() || kind == PeerKind::runs_it);
  // After a passivation, its next caller would have to wait for the setup.
  const bool is_heavy = is_heavy_ && is_heavy_(view.pid);
  if (const auto trial = trial_for(id, target)) {
    plan.may_passivate = !is_heavy && schedule_.trials().has_passed(*trial);
    schedule_.trials().begin(id, *trial, now);
  }

  if (purpose == Purpose::replay) plan.order = Order::start_first;
  else if (local()->flags().handoff == HandoffOrder::stop_first) plan.order = Order::stop_first;
  else if (plan.may_passivate ||
           (parts_.saved->has(id) && !by_state && !mutated(Mutation::early_read)))
    plan.order = Order::pause_first;
  plan.serves_during_setup = (is_heavy || (by_state && !plan.may_passivate)) &&
                             plan.order != Order::stop_first && purpose == Purpose::move &&
                             plan.peer == Peer::current;
  // A legacy member starts its children by itself, so stopping first would gain nothing.
  plan.may_stop_first = !local()->flags().handoff && !plan.on_demand && purpose == Purpose::move &&
                        plan.peer == Peer::current;
  out_.begin(std::move(plan), now);
}

// States that have diverged are merged by a handoff.
std::optional<ActivationTrials::Subject> ChildHandoffs::trial_for(const Term& id,
                                                                  const Term& target) const {
  if (!local()->flags().on_demand || !parts_.children.running(id)->spec.is_on_demand() ||
      !parts_.holders.are_recorded() || target == self())
    return std::nullopt;
  const Standing standing = parts_.saved->standing(id);
  if (standing == Standing::stale || standing == Standing::diverged ||
      parts_.saved->has_branches(id))
    return std::nullopt;
  return ActivationTrials::Subject{target, parts_.saved->has_state(id)};
}

void ChildHandoffs::conclude(const handoff::Outcome& outcome, Instant now) {
  const Term& id = outcome.id;
  const bool is_local = outcome.target == self();
  // The source has left such an instance paused. The end of a replay may change its standing.
  const bool is_stale = outcome.failure && parts_.saved->standing(id) == Standing::stale;
  schedule_.trials().conclude(outcome);
  if (!is_local && !outcome.on_demand) refusals_.conclude(outcome, now);
  if (outcome.cut_replies)
    parts_.effects.report(SupReport::Level::notice, id,
                          " has moved with deferred replies open, so those calls run again or exit "
                          "with reply_lost");

  const bool has_failed_to_update =
      is_local && outcome.failure && outcome.purpose == handoff::Purpose::move && is_redefined(id);
  if (has_failed_to_update) {
    parts_.retries.later({id, "it keeps its former spec: " + *outcome.failure}, now);
  } else if (outcome.is_undefined && !parts_.members.ring()->has(self())) {
    drop_undefined(outcome);
  } else if (is_local) {
    conclude_local(outcome);
  } else if (outcome.passivated) {
    durations_.add(outcome.took);
    parts_.retries.erase(id);
  } else if (!outcome.failure) {
    conclude_success(outcome, now);
  } else if (local() && !parts_.status.stands_down) {
    if (outcome.declined.is_nil()) conclude_failure(outcome, is_stale, now);
    else keep_declined(outcome, now);
  }

  if (is_stale) {
    parts_.endings.depose_paused(id);
  } else if (!is_local || !outcome.failure || (outcome.transient && !has_failed_to_update) ||
             outcome.purpose == handoff::Purpose::replay) {
    schedule_.review(id);
  }
  parts_.declarations.release_if_gone(id, now);
}

void ChildHandoffs::conclude_success(const handoff::Outcome& outcome, Instant now) {
  const Term& id = outcome.id;
  durations_.add(outcome.took);
  parts_.retries.erase(id);
  parts_.declarations.handed_off(id, outcome.target, now);
  parts_.fallbacks.erase(id);
  if (outcome.is_fallback) {
    parts_.declarations.passed_on(id, outcome.target);
    has_passed_on_ = true;
  }

  // An instance that was restarted meanwhile is not the one whose state has moved. The entry of
  // one that was terminated goes too, or restart_child would start a second instance from it.
  if (parts_.children.view(id)) parts_.endings.remove_entry(id);
}

void ChildHandoffs::conclude_failure(const handoff::Outcome& outcome, bool is_stale, Instant now) {
  const Term& id = outcome.id;
  const auto tell = outcome.transient ? Failure::Tell::late : Failure::Tell::now;
  parts_.retries.later({id, "move to " + to_text(outcome.target) + ": " + *outcome.failure, tell,
                        false, outcome.transient},
                       now);

  if (const auto running = parts_.children.running(id); running && !outcome.transient) {
    // A server has saved what it has acknowledged, so a stop need not wait until it can move.
    if (parts_.status.is_leaving && !is_stale) parts_.endings.passivate(id, running->pid);
    const KnownChild* const child = parts_.children.find(id);
    if (!running->spec.is_on_demand() && parts_.holders.are_recorded() &&
        parts_.children.belongs_elsewhere(child))
      parts_.fallbacks.note_failure(id, *child->owner);
  }
  if (mutated(Mutation::stop_after_failure)) parts_.endings.depose(id);
}

void ChildHandoffs::keep_declined(const handoff::Outcome& outcome, Instant now) {
  const Term& id = outcome.id;
  const KnownChild* const child = parts_.children.find(id);
  if (child == nullptr || !child->is_owned_by(outcome.target) || !parts_.children.view(id))
    return conclude_failure(outcome, false, now);

  parts_.fallbacks.keep(id, outcome.target, outcome.declined);
  if (parts_.members.ring()->has(self())) {
    parts_.retries.erase(id);
  } else if (target_of(id, outcome.target) != outcome.target) {
    schedule_.queue_move(id);
  } else {
    const std::string why = to_text(outcome.target) + " cannot run it, and no BEAM member stays";
    parts_.retries.later({id, why, Failure::Tell::now, true}, now);
  }
}

// A member that leaves or is drained cannot keep the child until the deploy is over.
void ChildHandoffs::drop_undefined(const handoff::Outcome& outcome) {
  const Term& id = outcome.id;
  if (!parts_.saved->has_state(id))
    parts_.effects.add(handoff::Dropped{
        id, "the code on " + to_text(outcome.target, 100) + " does not define it"});
  parts_.retries.erase(id);
  parts_.endings.depose(id);
}

void ChildHandoffs::conclude_local(const handoff::Outcome& outcome) {
  const Term& id = outcome.id;
  if (outcome.transient) return;
  const bool is_replay = outcome.purpose == handoff::Purpose::replay;
  if (is_replay && outcome.failure && parts_.saved->has_longer_branch(id)) {
    // Its successor starts from the longer history, and reports that it drops this one.
    parts_.endings.depose(id);
  } else if (is_replay) {
    parts_.saved->settle(id);
    if (outcome.failure)
      parts_.effects.add(handoff::Dropped{id, "its checkpoints diverged: " + *outcome.failure});
  } else if (outcome.failure && parts_.saved->standing(id) != Standing::unsaved) {
    parts_.endings.depose(id);  // a restart from its checkpoint gets a new epoch, too
  } else if (outcome.failure) {
    parts_.effects.report(SupReport::Level::error, id,
                          " keeps an epoch that is not the highest: " + *outcome.failure);
  }
}

// ---- handoffs to this member -----------------------------------------------------------------

void ChildHandoffs::admit_offers() {
  const bool refuses_all = !local() || parts_.status.stands_down || parts_.status.is_leaving;
  if (!parts_.holders.are_known() && !refuses_all) return;
  for (handoff::Target::Offered& offered : in_.take_offers()) {
    if (auto spec = spec_for(offered)) {
      offered.offer.spec = *std::move(spec);
      admit(offered);
    } else {
      const bool is_sure =
          !refuses_all && parts_.status.is_settled && !parts_.status.awaits_list_until;
      in_.refuse(offered, atom(is_sure ? handoff::kNotDefined : "not_ready"));
    }
  }
}

// The code on this member defines the servers and the static children, which a deploy may have
// changed. A dynamic child keeps its spec.
std::optional<Term> ChildHandoffs::spec_for(const handoff::Target::Offered& offered) const {
  const Term& given = offered.offer.spec;
  if (local() && local()->flags().on_demand && is_server_spec(given))
    return to_map(local()->flags().on_demand->spec_for(offered.id));
  if (offered.source == self()) return given;
  if (const SharedSpec own = parts_.names.static_spec(offered.id)) return to_wire(*own);
  if (!is_marked_static(given)) return given;

  const SharedSpec listed = parts_.names.spec_of(offered.id);
  return listed ? std::optional(to_wire(*listed)) : std::nullopt;
}

void ChildHandoffs::admit(const handoff::Target::Offered& offered) {
  auto checked = check_child_spec(offered.offer.spec,
                                  local() ? local()->flags().auto_shutdown : AutoShutdown::never);
  if (auto* reason = std::get_if<Term>(&checked))
    return in_.refuse(offered, Term::binary(to_text(*reason, 200)));
  const SharedSpec spec(std::move(std::get<ChildSpec>(checked)));
  const Term& id = offered.id;
  if (spec->id != id) return in_.refuse(offered, Term::binary("the spec has another id"));

  if (!local() || local()->stopping() || parts_.status.stands_down)
    return in_.refuse(offered, atom("not_ready"));
  if (in_.contains(id)) return in_.refuse(offered, atom("busy"));
  if (offered.source == self()) return in_.accept(offered);

  // A link that heals can deliver an offer after its sender has left the view. That member would
  // stay on record as the holder, since it releases nothing any more.
  const bool is_late =
      parts_.holders.are_recorded() && !parts_.holders.others().contains(offered.source);
  if (parts_.status.is_leaving || is_late) return in_.refuse(offered, atom("not_ready"));
  KnownChild& child = parts_.children.add(spec);
  if (!parts_.status.is_settled) return in_.refuse(offered, atom("not_ready"));
  fallback_views_.erase(id);
  if (current_owner(parts_.members, child) != self()) return admit_as_fallback(offered);

  child.owner = parts_.children.name(self());
  child.take_turn();
  if (parts_.holders.are_recorded()) parts_.holders.add(offered.source, id);
  const auto view = local()->find(id);
  if (activity(id) != ChildActivity::idle) return in_.refuse(offered, atom("busy"));

  if (view && view->state == Supervisor::ChildState::running && !parts_.saved->arbitrates())
    return admit_merge(offered, view->pid);
  if (view && view->state != Supervisor::ChildState::down) return in_.refuse(offered, atom("busy"));

  if (view) parts_.effects.add(MgrDelete{id});
  if (const Term reason = parts_.fallbacks.reason_to_decline(*spec);
      !reason.is_nil() && parts_.holders.are_recorded()) {
    // The child is awaited anew, and so no longer counts as one that is about to arrive.
    if (parts_.starts.stop_awaiting(id) || child.wanted) parts_.starts.queue(id);
    return in_.refuse(offered, tuple(atom(handoff::kDeclined), reason));
  }
  if (offered.offer.intent != handoff::Intent::ask) parts_.holders.asks().erase(id);
  in_.accept(offered);
}

void ChildHandoffs::admit_as_fallback(const handoff::Target::Offered& offered) {
  const Term& id = offered.id;
  if (!offered.offer.is_fallback || !parts_.holders.has_declared())
    return in_.refuse(offered, atom("not_owner"));
  if (activity(id) != ChildActivity::idle || parts_.children.view(id))
    return in_.refuse(offered, atom("busy"));

  if (offered.offer.intent != handoff::Intent::ask)
    fallback_views_.emplace(id, parts_.holders.view());
  in_.accept(offered);
}

void ChildHandoffs::admit_merge(const handoff::Target::Offered& offered, const Term& pid) {
  parts_.effects.report(SupReport::Level::notice, offered.id,
                        " ran twice: " + to_text(pid) + " here is merged with the instance on " +
                            to_text(offered.source));
  in_.merge(offered, pid);
}

Term ChildHandoffs::objection_to_commit(const Term& source, const Term& id) {
  if (!local() || local()->stopping() || parts_.status.stands_down) return atom("not_ready");
  if (source == self() || !in_.contains(id)) return {};
  if (in_.merges(id)) return parts_.saved->standing(id) == Standing::stale ? atom("stale") : Term();

  // In a later view this member has declared already, so the owner would not hear of the child.
  if (const auto begun = fallback_views_.find(id); begun != fallback_views_.end()) {
    const bool is_in_time = parts_.holders.has_declared() && parts_.holders.view() == begun->second;
    return is_in_time && !parts_.status.is_leaving ? Term() : atom("not_ready");
  }

  const KnownChild* const child = parts_.children.find(id);
  return child && !parts_.status.is_leaving && current_owner(parts_.members, *child) == self()
             ? Term()
             : atom("not_owner");
}

// A supervisor that has got the flag `on_demand` may still have listed children.
bool ChildHandoffs::is_server(const Term& id) const {
  const KnownChild* const child = parts_.children.find(id);
  return local()->flags().on_demand && (child == nullptr || !child->wanted);
}

void ChildHandoffs::conclude(const handoff::Target::Arrival& arrival) {
  fallback_views_.erase(arrival.id);
  if (arrival.gives_way) {
    const std::string cause = "it also ran on " + to_text(arrival.source, 100) +
                              ", and no conflict function merged both states";
    parts_.effects.add(handoff::Dropped{arrival.id, cause, parts_.saved->lineage(arrival.id)});
    return parts_.endings.depose_paused(arrival.id);
  }

  schedule_.review(arrival.id);
  if (local() == nullptr || local()->has_run_plain_child()) refused_here_.clear();
  else if (arrival.start_error && !is_server(arrival.id) && refused_here_.insert(arrival.id).second)
    parts_.effects.report(SupReport::Level::error, arrival.id,
                          " stays on " + to_text(arrival.source) + ": " + *arrival.start_error);
  if (!arrival.arrived) return;

  parts_.holders.remove(arrival.source, arrival.id);
  parts_.starts.stop_awaiting(arrival.id);
  parts_.retries.erase(arrival.id);

  KnownChild* const child = parts_.children.find(arrival.id);
  if (child == nullptr) return;
  child->is_placed = true;
  // It has missed the search for unlisted children that follows a change of the ring.
  if (!child->wanted) parts_.names.ring_changed();
}

// ---- instances that others have overtaken ----------------------------------------------------

void ChildHandoffs::review_instance(const Term& id, Instant now) {
  if (is_redefined(id) && parts_.saved->standing(id) != Standing::stale) follow_definition(id, now);
  if (!may_hand_off(id)) return;

  const auto hand_off_here = [&](handoff::Purpose purpose) {
    if (schedule_.has_room()) begin_handoff(id, self(), purpose, now);
    else schedule_.review_when_there_is_room(id);
  };
  const Standing standing = parts_.saved->standing(id);
  // A server on demand is not among the known children until the ring changes.
  const KnownChild* const child = parts_.children.find(id);
  const Result<Term> owner = parts_.children.owner_of(id, parts_.members);
  const bool ours = child ? parts_.children.is_ours(child) : owner && *owner == self();

  if (standing == Standing::stale) parts_.endings.depose(id);
  else if (parts_.holders.find(id)) schedule_.review_after_release(id);
  else if (standing == Standing::diverged && ours && !mutated(Mutation::no_merge))
    hand_off_here(handoff::Purpose::replay);
  else if (parts_.saved->is_outranked(id) && (ours || parts_.retries.find(id)) &&
           parts_.saved->is_claimed(id))
    hand_off_here(handoff::Purpose::move);
}

// ---- instances of an earlier definition ------------------------------------------------------

bool ChildHandoffs::is_redefined(const Term& id) const {
  const KnownChild* const child = parts_.children.find(id);
  return child != nullptr && child->is_redefined;
}

// A child that is not idle is reviewed again when its start or its handoff has ended.
void ChildHandoffs::follow_definition(const Term& id, Instant now) {
  if (activity(id) != ChildActivity::idle) return;
  KnownChild& child = *parts_.children.find(id);
  const auto view = parts_.children.view(id);
  const SharedSpec spec = parts_.names.static_spec(id);
  const bool runs = view && view->state == Supervisor::ChildState::running;
  // A child that has become a dynamic one keeps its spec.
  child.is_redefined = view && (spec ? *spec != view->spec : !child.wanted);
  if (!child.is_redefined) return;

  if (spec ? runs && !parts_.saved->is_claimed(id) : parts_.status.awaits_list_until.has_value())
    return parts_.retries.later({id, "its definition has changed", Failure::Tell::late}, now);
  // If it is still defined, its owner starts it again.
  if (!spec || !runs) return parts_.endings.remove_entry(id);
  // A move gives it the target's spec anyway.
  if (!parts_.children.is_ours(&child) && !parts_.declarations.is_cordoned()) return;
  if (!schedule_.has_room()) return schedule_.review_when_there_is_room(id);

  // Two instances on one node could not share a registered name, a port or a file.
  handoff::Plan plan{
      id, to_wire(*spec), {view->pid, view->pid, true}, self(), handoff::Order::stop_first};
  plan.former_spec = to_wire(view->spec);
  out_.begin(std::move(plan), now);
}

}  // namespace supervisorring
