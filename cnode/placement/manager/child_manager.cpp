#include "placement/manager/child_manager.h"

#include "otp/supervisor/start_answer.h"

namespace supervisorring {

namespace {

// Everything that waits is looked at this often while something waits; so a time-out is at most
// this late.
constexpr Duration kSweep = std::chrono::milliseconds(50);

}  // namespace

// ---- inputs: what there is --------------------------------------------------------------------

void ChildManager::attach(const Supervisor* local, Instant now) {
  local_ = local;
  children_.attach(local);
  names_.look_at_all();
  followed_until_ = 0;
  if (local) return replan(now, true);
  out_.abandon_all("the supervisor is being restarted", now);
  in_.abandon_all(atom("supervisor_restarting"));
  out_.forget_all();
  starting_.clear();
  refused_starts_.clear();
  ended_starts_.clear();
  ending_.clear();
  passivating_.clear();
}

void ChildManager::set_children(const SharedSpecs& children, Instant now) {
  std::vector<Term> changed;
  if (settled_ && children_.changes(members_.ring(), changed) &&
      names_.take_changes(children, changed, now))
    return look_at(changed, now);
  names_.take_all(children, now);
  children_.forget_if([this](const Term& id, const KnownChild& child) {
    return !child.wanted && !children_.running(id) && !moves(id);
  });
  replan(now, false);
}

bool ChildManager::change_children(const NamedChanges& changes, Instant now) {
  std::vector<Term> changed;
  if (!settled_ || !children_.changes(members_.ring(), changed) ||
      !names_.take(changes, changed, now))
    return false;
  // One that was started again meanwhile is on the list.
  for (const NamedChange& change : changes)
    if (const KnownChild* const child = children_.find(change.id);
        !change.spec && is_ours(child) && is_over(change.id, *child))
      effects_.add(MgrStop{change.id});
  look_at(changed, now);
  return true;
}

bool ChildManager::is_over(const Term& id, const KnownChild& child) const {
  const auto view = list_has_all_ && !child.wanted ? children_.running(id) : std::nullopt;
  return view && view->spec.restart != RestartType::temporary && !view->spec.is_on_demand() &&
         !list_(id);
}

void ChildManager::look_at(const std::vector<Term>& changed, Instant now) {
  for (const Term& id : changed)
    if (auto* const item = children_.seen(id)) look_at(item->first, item->second, now, false);
  children_.are_placed();
  pump(now);
}

void ChildManager::all_are_named(Instant now, bool no_other) {
  list_has_all_ = no_other && list_;
  if (!local_ || leaving_ || !settled_) return;
  for (const Supervisor::View& view : names_.unnamed(*local_, now, no_other)) {
    const Term& id = view.spec.id;
    if (out_.contains(id) || in_.contains(id)) continue;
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

void ChildManager::ring_changed(std::shared_ptr<const Ring> up, std::shared_ptr<const Ring> owners,
                                HashFormat format, bool settled, bool leaving, Instant now) {
  const auto lost = members_.ring_changed(std::move(up), std::move(owners), now);
  names_.ring_changed();
  ring_will_change_ = false;
  children_.set_format(format);
  if (leaving && !leaving_) {
    leaving_since_ = now;
    forget_starts();
    retries_.limit_pause(kLastRetryOfLeaver, now);
  }
  settled_ = settled;
  leaving_ = leaving;
  if (!settled_ && !leaving_) children_.forget_owners();
  for (const Term& node : lost) peer_lost(node, now);
  replan(now, true);
}

void ChildManager::stand_down(bool down, Instant now) {
  if (std::exchange(stood_down_, down) == down || !down) return;
  forget_starts();
  pump(now);
}

void ChildManager::keep_children(bool keep, Instant now) {
  if (std::exchange(keeps_children_, keep) == keep) return;
  if (keep) to_move_.clear();
  else replan(now, false);
}

void ChildManager::forget_starts() {
  asks_.clear();
  awaited_.clear();
  for (const Term& id : std::exchange(to_start_, {}))
    if (KnownChild* const child = children_.find(id)) child->queued_to_start = false;
}

void ChildManager::drop_all(const std::string& why, Instant now) {
  to_move_.clear();
  retries_.clear();
  out_.abandon_all(why, now);
  in_.abandon_all(atom("not_ready"));
  if (!local_) return;
  // An instance that is starting may serve a request before it is terminated. A server on demand
  // has saved all that it has acknowledged.
  const auto drop = [&](const Term& id, bool may_have_state) {
    if (!ending_.insert(id).second) return;
    if (may_have_state && !local_->flags().on_demand && !saved_->has_state(id))
      effects_.add(handoff::Dropped{id, why});
    effects_.add(MgrStop{id});
  };
  local_->for_each([&](const Supervisor::View& view) {
    const bool retires = out_.contains(view.spec.id);
    if (view.state != Supervisor::ChildState::down && !retires)
      drop(view.spec.id, view.state != Supervisor::ChildState::stopping);
  });
  for (const auto& [id, since] : starting_) drop(id, true);
}

void ChildManager::peer_is(const Term& node, PeerKind kind, Instant now) {
  const PeerKind before = members_.kind_of(node);
  if (before == kind) return;
  if (members_.peer_is(node, kind)) asks_.back(node);
  if (kind == PeerKind::lacks_it && ownership_ == Ownership::inferred) peer_lost(node, now);
  if (kind == PeerKind::legacy) queue_starts(asks_.lost(node, now));
  retries_.all_are_due(now);
  run_retries(now);
  // It said that it leaves in an earlier life, or before a fault: it says so again when it does.
  if (before == PeerKind::unknown && members_.stays(node, now)) return replan(now, true);
  pump(now);
}

void ChildManager::peer_is_leaving(const Term& node, Instant now) {
  if (!members_.leaves(node, now)) return;
  asks_.leaves(node);
  replan(now, true);
}

// Connections close without either side having ended. Whoever took such a member for dead would
// start its children afresh.
void ChildManager::peer_gone(const Term& node, Instant now) {
  out_.interrupted(node, now);
  in_.interrupted(node);
  if (!members_.gone(node)) peer_lost(node, now);
  pump(now);
}

void ChildManager::peer_reconnected(const Term& node, Instant now) {
  out_.interrupted(node, now);
  in_.interrupted(node);
  if (ownership_ == Ownership::inferred) out_.repeat_commits(node), in_.open_all(node);
  pump(now);
}

// Where there are views, only they say that a member is lost.
void ChildManager::peer_lost(const Term& node, Instant now) {
  if (ownership_ != Ownership::inferred) return;
  out_.lost(node, now);
  in_.interrupted(node);
  in_.open_all(node);
  queue_starts(asks_.lost(node, now));
}

void ChildManager::received(const Term& node, const PeerBody& body, Instant now) {
  if (const auto* ask = std::get_if<PeerAsk>(&body)) handle_ask(node, *ask, now);
  if (const auto* answer = std::get_if<PeerAnswer>(&body))
    queue_starts(asks_.answered(node, *answer, now));
  if (const auto* holds = std::get_if<PeerHolds>(&body)) handle_holds(node, *holds, now);
  if (const auto* released = std::get_if<PeerReleased>(&body))
    handle_released(node, *released, now);
  pump(now);
}

void ChildManager::timeout(Instant now) {
  queue_starts(asks_.timeout(now));
  out_.timeout(now);
  run_retries(now);
  pump(now);
  next_sweep_ = now + kSweep;
}

std::optional<Instant> ChildManager::next_timeout() const {
  const bool ends = stood_down_ && local_ && local_->active() + local_->starting() > 0;
  const bool idle = asks_.size() + out_.size() + in_.size() == 0 && retries_.empty();
  return idle && to_move_.empty() && !ends ? std::nullopt : std::optional(next_sweep_);
}

// ---- where a child belongs --------------------------------------------------------------------

void ChildManager::replan(Instant now, bool ring_change) {
  // Unsettled and on the ring: nothing is known of the others yet. Off the ring (leaving, standing
  // aside) everything goes to the others.
  if (members_.nobody() || (!settled_ && members_.is_up(members_.self()))) return pump(now);
  for (auto* const item : children_.to_place(members_.ring(), ring_change, retries_))
    look_at(item->first, item->second, now, ring_change);
  pump(now);
}

void ChildManager::look_at(const Term& id, KnownChild& child, Instant now, bool ring_change) {
  place(id, child, now, ring_change);
  if (!child.wanted && !children_.is_busy(id) && !moves(id)) children_.forget(id);
}

std::optional<Term> ChildManager::owner_of(const KnownChild& child) const {
  if (!child.has_position || members_.nobody()) return std::nullopt;
  return owner_on(*members_.ring(), child);
}

void ChildManager::place(const Term& id, KnownChild& child, Instant now, bool ring_change) {
  const auto owner = owner_of(child);
  if (!owner) return;
  const Term* const before = std::exchange(child.owner, children_.name(*owner));
  if (before != child.owner) retries_.erase(id);
  if (before && before->is_atom() && *before != members_.self()) child.had_other_owner = true;
  if (is_ours(&child))
    place_here(id, child, before ? std::optional(*before) : std::nullopt, now, ring_change);
  else place_elsewhere(id, child, now);
}

void ChildManager::place_here(const Term& id, KnownChild& child,
                              const std::optional<Term>& owner_before, Instant now,
                              bool ring_change) {
  const bool may_be_there = std::exchange(child.in_table, true);  // until it is looked for
  // What cannot be taken back comes back by a handoff of its own.
  if (out_.contains(id) && out_.target(id) != members_.self())
    out_.cancel(id, "it belongs here again", now);
  if (!local_ || !child.wanted || moves(id) || asks_.contains(id)) return;
  const auto view = may_be_there ? local_->find(id) : std::nullopt;
  child.in_table = view.has_value();
  if (view) {
    child.seen_here = true;
    if (view->state == Supervisor::ChildState::down && ring_change) queue_start(id);
    return;
  }
  // Ended for good, or deleted: a later ring change starts it again
  if (!ring_change && child.seen_here) return;
  const bool never_ran_here = owner_before == members_.self() && !child.seen_here;
  child.seen_here = true;
  ask_or_start(id, never_ran_here ? std::nullopt : owner_before, now);
}

void ChildManager::place_elsewhere(const Term& id, KnownChild& child, Instant now) {
  child.in_table = true;
  child.seen_here = false;
  child.queued_to_start = false;
  asks_.erase(id);
  awaited_.erase(id);
  const bool over = is_over(id, child);
  if (out_.contains(id)) {
    const Term& target = out_.target(id);
    if (target != members_.self() && (target != *child.owner || over))
      out_.cancel(id, over ? "it was deleted" : "its owner changed", now);
    return;
  }
  const auto view = children_.view(id);
  child.in_table = view.has_value();
  if (!view || (keeps_children_ && !over)) return;
  const bool runs = view->state == Supervisor::ChildState::running;
  const bool down = view->state == Supervisor::ChildState::down;
  if (down && ownership_ != Ownership::inferred && went_to(id, now) == members_.self())
    retries_.later({id, "it was terminated just now", Failure::Tell::late}, now);
  else if (down) effects_.add(MgrDelete{id});
  else if (local_->awaits_attempt(id)) effects_.add(MgrStop{id});
  else if (runs && moves(child) && !over) to_move_.try_emplace(id);
  else if (runs && !ending_.contains(id)) {
    if (!over && !saved_->has_state(id))
      effects_.add(handoff::Dropped{id, "the member that it is pinned to owns no children"});
    effects_.add(MgrStop{id});
  } else if (!in_.contains(id))
    retries_.later({id, "it is starting or stopping", Failure::Tell::late}, now);
}

// ---- starts -----------------------------------------------------------------------------------

void ChildManager::ask_or_start(const Term& id, const std::optional<Term>& owner_before,
                                Instant now) {
  if (ownership_ != Ownership::inferred || !asks_.begin(id, owner_before, now)) queue_start(id);
}

void ChildManager::queue_start(const Term& id) {
  KnownChild* const child = children_.find(id);
  if (child && !leaving_ && !starting_.contains(id) && !std::exchange(child->queued_to_start, true))
    to_start_.push_back(id);
}

void ChildManager::queue_starts(const std::vector<Term>& ids) {
  for (const Term& id : ids) queue_start(id);
}

void ChildManager::end_requested(const Term& id, Instant now) {
  note_went(id, members_.self(), now);
  if (starting_.contains(id)) ended_starts_.insert(id);
  // What was about to start and is not in the table leaves no trace there: the next change of the
  // ring starts it all the same.
  KnownChild* const child = children_.find(id);
  const bool was_queued = child && std::exchange(child->queued_to_start, false);
  const bool was_asked_for = asks_.erase(id), was_retried = retries_.erase(id);
  if (was_queued || was_asked_for || was_retried) children_.look_again(id);
  if (child) child->seen_here = true;
}

void ChildManager::pump(Instant now) {
  if (stood_down_) drop_all("this side is a minority", now);
  children_.absorb_changes();
  follow_table(now);
  pump_directory(now);
  pump_handoffs(now);
  pump_directory(now);
  asks_.send();
  pump_starts(now);
  if (!handoff_effects_.empty()) pump_handoffs(now);
}

void ChildManager::pump_starts(Instant now) {
  // In a view without owners nobody declares a child, and each has its owner of the view before.
  if (members_.nobody()) return;
  while (local_ && settled_ && !leaving_ && knows_holders() && !to_start_.empty() &&
         starting_.size() < max_starts_) {
    const Term id = std::move(to_start_.front());
    to_start_.pop_front();
    KnownChild* const child = children_.find(id);
    if (!child || !std::exchange(child->queued_to_start, false) || !child->wanted ||
        !is_ours(child) || moves(id))
      continue;
    if (directory_.holder(id) && !children_.is_busy(id)) {
      awaited_.try_emplace(id);
      continue;
    }
    const SharedSpec spec = child->spec ? child->spec : list_(id);
    if (!spec) {  // deleted; if it is added again, it is new here
      child->seen_here = false;
      continue;
    }
    const auto view = local_->find(id);
    const bool is_down = view && view->state == Supervisor::ChildState::down;
    if (is_down && went_to(id, now) == members_.self()) {
      retries_.later({id, "it was terminated just now", Failure::Tell::late}, now);
    } else if (!view || is_down) {
      starting_.emplace(id, now);
      effects_.add(MgrStart{spec, view.has_value()});
    } else if (view->state != Supervisor::ChildState::running) {
      retries_.later({id, "an earlier copy of it is ending", Failure::Tell::late}, now);
    }
  }
}

void ChildManager::start_done(const Term& id, const Term& result, Instant now) {
  const auto began = starting_.extract(id);
  const bool by_child = refused_starts_.erase(id) == 0;
  history_.starts.add(began ? now - began.mapped() : Duration());
  if (ended_starts_.erase(id) > 0 || read_start_answer(result).kind != StartAnswer::Kind::failed) {
    retries_.erase(id);
  } else {
    ++history_.failed_starts;
    const Term& error = result.is_tagged("error", 2) ? result[1] : result;
    const Term& reason = error.is_tuple(2) && error[1].is_tagged("child", 9) ? error[0] : error;
    retries_.later({.id = id,
                    .why = "start failed: " + to_text(reason, 300),
                    .tell = by_child ? Failure::Tell::now : Failure::Tell::late,
                    .cause = by_child ? Failure::Cause::child : Failure::Cause::store,
                    .start_error = reason},
                   now);
    if (const auto failing = failing_start(id); failing && by_child)
      effects_.add(MgrFailing{id, reason, failing->next_attempt.value_or(now) - now});
  }
  KnownChild* const child = children_.find(id);
  if (child && child->owner && !is_ours(child)) place_elsewhere(id, *child, now);
  release_if_gone(id, now);
  pump(now);
}

void ChildManager::run_retries(Instant now) {
  for (const Term& id : retries_.due(now)) {
    KnownChild* const child = children_.find(id);
    const bool busy = children_.is_busy(id);
    if (is_ours(child) && child->wanted) {
      if (!busy && !moves(id)) queue_start(id);
      else if (children_.running(id)) retries_.erase(id);
    } else if (!child || !child->owner || is_ours(child) || !children_.view(id)) {
      retries_.erase(id);
    } else if (!out_.contains(id)) {
      place_elsewhere(id, *child, now);
    }
  }
}

}  // namespace supervisorring
