#include "placement/manager/child_manager.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"
#include "otp/supervisor/start_answer.h"
#include "otp/term/reason_text.h"

namespace supervisorring {

namespace {

// Everything that waits is looked at this often while something waits; so a time-out is at most
// this late.
constexpr Duration kSweep = std::chrono::milliseconds(50);

template <class... Steps>
bool is_any_of(const handoff::Step& step) {
  return (std::holds_alternative<Steps>(step) || ...);
}

// For an instance that has terminated, and may have been paused.
handoff::Command release_held_requests(const Term& id) {
  return {{handoff::Side::source, id, {}}, handoff::Resume{}};
}

bool is_server_spec(const Term& spec) {
  const auto checked = check_child_spec(spec, std::nullopt);
  return std::holds_alternative<ChildSpec>(checked) && std::get<ChildSpec>(checked).is_on_demand();
}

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
  starts_.forget_starting();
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
  schedule_.set_awaits_ring(false);
  children_.set_format(format);
  if (leaving && !leaving_) {
    leaving_since_ = now;
    forget_starts();
    retries_.limit_pause(kLastRetryOfLeaver, now);
  }
  if (leaving_ && !leaving) out_.limit_reply_waits(Instant::max());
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
  if (keeps_children() == keep) return;
  declarations_.set_cordoned(keep);
  if (keep) schedule_.cancel_moves();
  else replan(now, false);
}

void ChildManager::forget_starts() {
  holders_.asks().clear();
  starts_.take_awaited();
  starts_.take_queued();
}

void ChildManager::drop_all(const std::string& why, Instant now) {
  schedule_.cancel_moves();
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
  for (const Term& id : starts_.starting()) drop(id, true);
}

void ChildManager::peer_is(const Term& node, PeerKind kind, Instant now) {
  const PeerKind before = members_.kind_of(node);
  if (before == kind) return;
  if (members_.peer_is(node, kind)) holders_.asks().back(node);
  if (kind == PeerKind::lacks_it && holders_.are_inferred()) peer_lost(node, now);
  if (kind == PeerKind::legacy) queue_starts(holders_.asks().lost(node, now));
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
  out_.interrupted(node, now);
  in_.interrupted(node);
  if (!members_.gone(node)) peer_lost(node, now);
  pump(now);
}

void ChildManager::peer_reconnected(const Term& node, Instant now) {
  out_.interrupted(node, now);
  in_.interrupted(node);
  if (holders_.are_inferred()) {
    out_.repeat_commits(node);
    in_.open_all(node);
  }
  pump(now);
}

// Where there are views, only they say that a member is lost.
void ChildManager::peer_lost(const Term& node, Instant now) {
  if (!holders_.are_inferred()) return;
  out_.lost(node, now);
  in_.interrupted(node);
  in_.open_all(node);
  queue_starts(holders_.asks().lost(node, now));
}

void ChildManager::received(const Term& node, const PeerBody& body, Instant now) {
  if (const auto* ask = std::get_if<PeerAsk>(&body)) handle_ask(node, *ask, now);
  if (const auto* answer = std::get_if<PeerAnswer>(&body))
    queue_starts(holders_.asks().answered(node, *answer, now));
  if (const auto* holds = std::get_if<PeerHolds>(&body)) handle_holds(node, *holds, now);
  if (const auto* released = std::get_if<PeerReleased>(&body))
    handle_released(node, *released, now);
  pump(now);
}

void ChildManager::timeout(Instant now) {
  queue_starts(holders_.asks().timeout(now));
  out_.timeout(now);
  run_retries(now);
  pump(now);
  next_sweep_ = now + kSweep;
}

std::optional<Instant> ChildManager::next_timeout() const {
  const bool ends = stood_down_ && local_ && local_->active() + local_->starting() > 0;
  const bool idle = holders_.asks().size() + out_.size() + in_.size() == 0 && retries_.empty();
  return idle && schedule_.queued_count() == 0 && !ends ? std::nullopt : std::optional(next_sweep_);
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
  if (!local_ || !child.wanted || moves(id) || holders_.asks().contains(id)) return;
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
  holders_.asks().erase(id);
  starts_.stop_awaiting(id);
  const bool over = is_over(id, child);
  if (out_.contains(id)) {
    const Term& target = out_.target(id);
    if (target != members_.self() && (target != *child.owner || over))
      out_.cancel(id, over ? "it was deleted" : "its owner changed", now);
    return;
  }
  const auto view = children_.view(id);
  child.in_table = view.has_value();
  if (!view || (keeps_children() && !over)) return;
  const bool runs = view->state == Supervisor::ChildState::running;
  const bool down = view->state == Supervisor::ChildState::down;
  if (down && !holders_.are_inferred() && went_to(id, now) == members_.self())
    retries_.later({id, "it was terminated just now", Failure::Tell::late}, now);
  else if (down) effects_.add(MgrDelete{id});
  else if (local_->awaits_attempt(id)) effects_.add(MgrStop{id});
  else if (runs && moves(child) && !over) schedule_.queue_move(id);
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
  if (!holders_.are_inferred() || !holders_.asks().begin(id, owner_before, now)) queue_start(id);
}

void ChildManager::queue_start(const Term& id) {
  if (!leaving_) starts_.queue(id);
}

void ChildManager::queue_starts(const std::vector<Term>& ids) {
  for (const Term& id : ids) queue_start(id);
}

void ChildManager::end_requested(const Term& id, Instant now) {
  declarations_.note_went(id, members_.self(), now);
  if (auto* const start = starts_.find(id)) start->is_unwanted = true;
  // What was about to start and is not in the table leaves no trace there: the next change of the
  // ring starts it all the same.
  KnownChild* const child = children_.find(id);
  const bool was_queued = child && std::exchange(child->queued_to_start, false);
  const bool was_asked_for = holders_.asks().erase(id), was_retried = retries_.erase(id);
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
  holders_.asks().send();
  pump_starts(now);
  if (!handoff_effects_.empty()) pump_handoffs(now);
}

void ChildManager::pump_starts(Instant now) {
  // In a view without owners nobody declares a child, and each has its owner of the view before.
  if (members_.nobody() || !local_ || !settled_ || leaving_ || !knows_holders()) return;
  while (const auto next = starts_.next()) {
    const Term& id = *next;
    KnownChild* const child = children_.find(id);
    if (!child->wanted || !is_ours(child) || moves(id)) continue;
    if (holders_.find(id) && !children_.is_busy(id)) {
      starts_.await(id);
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
      starts_.begin(id, now);
      effects_.add(MgrStart{spec, view.has_value()});
    } else if (view->state != Supervisor::ChildState::running) {
      retries_.later({id, "an earlier copy of it is ending", Failure::Tell::late}, now);
    }
  }
}

void ChildManager::start_done(const Term& id, const Term& result, Instant now) {
  const ChildStarts::Start start = starts_.finish(id, now);
  const bool by_child = !start.is_refused;
  history_.starts.add(now - start.began);
  if (start.is_unwanted || read_start_answer(result).kind != StartAnswer::Kind::failed) {
    retries_.erase(id);
  } else {
    ++history_.failed_starts;
    const Term& error = result.is_tagged("error", 2) ? result[1] : result;
    const Term& reason = error.is_tuple(2) && error[1].is_tagged("child", 9) ? error[0] : error;
    retries_.later({.id = id,
                    .why = "start failed: " + redacted_text(reason, 300),
                    .tell = by_child ? Failure::Tell::now : Failure::Tell::late,
                    .cause = by_child ? Failure::Cause::child : Failure::Cause::store,
                    .start_error = reason},
                   now);
    if (const auto failing = failing_start(id); failing && by_child)
      effects_.add(MgrFailing{id, reason, failing->next_attempt.value_or(now) - now});
  }
  KnownChild* const child = children_.find(id);
  if (child && child->owner && !is_ours(child)) place_elsewhere(id, *child, now);
  declarations_.release_if_gone(id, now);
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

// ---- children whose start has failed ---------------------------------------------------------

// Between its attempts, such a child is not in the supervisor's table, or is down there.
std::optional<FailingChild> ChildManager::failing_start(const Term& id) const {
  const Retries::Retry* const retry = retries_.find(id);
  const KnownChild* const child = children_.find(id);
  if (retry == nullptr || !retry->last.start_error || !local_ || !is_ours(child) ||
      !child->wanted || moves(id) || (children_.is_busy(id) && !starts_.is_starting(id)))
    return std::nullopt;
  return FailingChild{id, *retry->last.start_error,
                      starts_.is_starting(id) ? std::nullopt : std::optional(retry->at),
                      retry->failed_starts > local_->flags().intensity};
}

std::vector<FailingChild> ChildManager::failing_starts() const {
  std::vector<FailingChild> failing;
  for (const Term& id : retries_.ids())
    if (auto child = failing_start(id)) failing.push_back(*std::move(child));
  return failing;
}

bool ChildManager::fails_by_itself(const Term& id) const {
  return failing_start(id) && retries_.find(id)->last.cause == Failure::Cause::child;
}

SharedSpec ChildManager::spec_of(const Term& id) const {
  const KnownChild* const child = children_.find(id);
  if (child == nullptr || !child->wanted) return {};
  return child->spec ? child->spec : list_(id);
}

void ChildManager::stop_trying(const Term& id) {
  retries_.erase(id);
  KnownChild* const child = children_.find(id);
  if (child == nullptr) return;
  child->queued_to_start = false;
  child->seen_here = child->in_table = true;
}

bool ChildManager::has_failed_over(const Term& id) const {
  const KnownChild* const child = children_.find(id);
  return child != nullptr && child->had_other_owner;
}

// ---- views -----------------------------------------------------------------------------------

void ChildManager::await_view(Instant now) {
  const bool were_inferred = holders_.are_inferred();
  holders_.await_view();
  declarations_.end_view();
  if (!were_inferred) return;
  queue_starts({holders_.asks().ids().begin(), holders_.asks().ids().end()});
  holders_.asks().clear();
  members_.follow_views(true, now);
}

void ChildManager::fence(Instant now) {
  drop_all("this member was declared down", now);
  pump(now);
}

void ChildManager::view_activated(ViewNumber view, NodeSet runners, Instant now) {
  for (const Term& node : out_.undecided())
    if (runners.contains(node)) out_.repeat_commits(node);
    else out_.lost(node, now);
  for (const Term& id : std::vector<Term>(out_.ids().begin(), out_.ids().end()))
    if (out_.contains(id) && !runners.contains(out_.target(id)))
      out_.lost(Term(out_.target(id)), now);
  for (const Term& node : in_.sources())
    if (!runners.contains(node)) in_.interrupted(node);
  runners.erase(members_.self());
  holders_.begin_view(view, std::move(runners));
  schedule_.begin_view();
  for (const Term& id : saved_->take_contested()) {
    if (saved_->standing(id) == Standing::stale && !moves(id)) depose(id);
    else schedule_.review(id);
  }
  pump(now);
}

void ChildManager::infer_ownership(Instant now) {
  if (holders_.are_inferred()) return;
  holders_.infer();
  declarations_.end_view();
  members_.follow_views(false, now);
  // These have waited for a next view, which does not come now.
  for (const Term& node : out_.undecided())
    if (members_.is_up(node)) out_.repeat_commits(node);
    else out_.lost(node, now);
  for (const Term& node : in_.sources())
    if (node != members_.self()) in_.open_all(node);
  // Nobody has been asked for these yet.
  std::vector<Term> ids = starts_.take_awaited();
  std::ranges::move(starts_.take_queued(), std::back_inserter(ids));
  for (const Term& id : ids) ask_or_start(id, std::nullopt, now);
}

// ---- declaring -------------------------------------------------------------------------------

void ChildManager::pump_directory(Instant now) {
  // Who holds a child is open from its commit until the answer.
  if (holders_.is_declaration_due() && local_ && out_.undecided().empty() && !in_.adopts_any()) {
    if (leaving_ && mutated(Mutation::no_probe)) declarations_.declare({}, now);
    else declarations_.declare(declarations_.held_for_others(now), now);
  }
  if (!holders_.take_completion()) return;
  // An `open` of another member may have been lost. That of this one is still to come.
  for (const Term& node : in_.sources())
    if (node != members_.self()) in_.open_all(node);
  queue_starts(starts_.take_awaited());
  retries_.all_are_due(now);
}

// Takes up what has happened in the supervisor's table.
void ChildManager::follow_table(Instant now) {
  if (!local_) return;
  const RecentChanges& changes = local_->recent_changes();
  const std::uint64_t followed_until = std::exchange(followed_until_, changes.count());
  if (holders_.asks().size() == 0 && !watches_table()) return;
  std::vector<Term> ids;
  if (!changes.since(followed_until, ids)) {
    ids.assign(holders_.asks().ids().begin(), holders_.asks().ids().end());
    ids.insert(ids.end(), out_.ids().begin(), out_.ids().end());
    for (const Term& id : declarations_.ids()) ids.push_back(id);
    for (const auto& [id, pid] : passivating_) ids.push_back(id);
  }
  for (const Term& id : ids) {
    const auto view = children_.running(id);
    // A legacy member hands a child over by starting it here itself.
    if (view) holders_.asks().erase(id);
    if (out_.contains(id)) out_.instance_is(id, view ? view->pid : Term(), now);
    follow_passivation(id, now);
    declarations_.release_if_gone(id, now);
  }
}

// ---- what other members say ------------------------------------------------------------------

void ChildManager::handle_holds(const Term& node, const PeerHolds& holds, Instant now) {
  for (const Term& id : holds.deleted) deleted_elsewhere(id, now);
  holders_.on_declaration(node, holds);
}

void ChildManager::handle_released(const Term& node, const PeerReleased& released, Instant now) {
  holders_.remove(node, released.id);
  if (released.deleted) deleted_elsewhere(released.id, now);
  if (starts_.stop_awaiting(released.id)) queue_start(released.id);
  schedule_.released(released.id);
}

// The child's list hears of a deletion only after its holder has answered.
void ChildManager::deleted_elsewhere(const Term& id, Instant now) {
  KnownChild* const child = children_.find(id);
  if (!child || !child->wanted || children_.is_busy(id) || starts_.is_starting(id)) return;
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
    const bool here = went || children_.is_busy(id) || moves(id) || starts_.is_starting(id) ||
                      (child && child->queued_to_start && holders_.are_inferred());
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
  if (need == Need::entry && starts_.is_starting(id) && fails_by_itself(id)) return wait;
  if (const auto view = children_.view(id)) {
    if (view->state != Supervisor::ChildState::starting || saved_->is_claimed(id)) return here;
    // The store may yet say that another member holds it.
    const Term* const holder = holders_.find(id);
    return holder ? Route{Route::Kind::there, *holder} : wait;
  }
  if (holders_.are_inferred()) return route_by_guess(id, need, now);
  const KnownChild* const child = children_.find(id);
  // A child that is about to be placed must not be taken for one that was terminated.
  // A member that is still joining may not know a child that another one holds, so it neither
  // starts one nor says that there is none.
  const bool needs_holder = need == Need::start || need == Need::end || need == Need::entry;
  const bool unplaced =
      !settled_ && !leaving_ && (needs_holder || (child && child->wanted && !looks));
  if (holders_.awaits_view() && !settled_ && !leaving_ && !unplaced) return here;
  // Before the first view, this is how a legacy member that is not known yet hands a child over.
  if (need == Need::start_placed && holders_.view() == ViewNumber::none && is_ours(child))
    return here;
  if (!knows_holders()) return need == Need::start_here ? here : wait;
  if (const Term* const holder = holders_.find(id)) return {Route::Kind::there, *holder};
  // In a view without owners, nobody has declared the children that it holds.
  if (members_.nobody() && !holders_.others().empty() && child && child->wanted && !looks &&
      !leaving_)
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
  const bool is_due = starts_.is_starting(id) || (child && child->queued_to_start && child->wanted);
  return (is_due && !looks) || unplaced ? wait : here;
}

bool ChildManager::is_gone_for_good(const Term& id) const {
  const KnownChild* const child = children_.find(id);
  if (!child || !child->wanted) return true;
  const auto* const retry = retries_.find(id);
  if (ending_.contains(id) || (retry && retry->last.cause != Failure::Cause::child)) return false;
  return !leaving_ && !members_.nobody() && is_ours(child) && child->seen_here &&
         !child->queued_to_start && !starts_.is_starting(id) && !starts_.is_awaited(id) &&
         !holders_.asks().contains(id) && !moves(id);
}

// Others ask this member for a child that has just moved, and, while it leaves, for new ones.
Route ChildManager::route_by_guess(const Term& id, Need need, Instant now) const {
  if (need != Need::start && need != Need::end && need != Need::entry) return {Route::Kind::here};
  if (holders_.asks().contains(id) && need != Need::entry) return {Route::Kind::wait};
  const bool went = need != Need::start && went_to(id, now).is_atom();
  const auto owner = went || leaving_ ? owner_of(id) : Error{"it stays"};
  if (!owner || *owner == members_.self()) return {Route::Kind::here};
  return {Route::Kind::there, *owner};
}

// ---- handoffs --------------------------------------------------------------------------------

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
    for (const handoff::Outcome& outcome : out_.take_outcomes()) {
      more = true;
      conclude(outcome, now);
    }
    for (const auto& arrival : in_.take_arrivals()) {
      more = true;
      conclude(arrival, now);
    }
    if (knows_holders() && !stood_down_)
      while (const auto id = schedule_.next_review()) review_instance(*id, now);
    out_.admit_queued(now);
    begin_handoffs(now);
    more = more || !handoff_effects_.empty();
  }
}

// ---- handoffs from this member ---------------------------------------------------------------

void ChildManager::begin_handoffs(Instant now) {
  if (!local_ || stood_down_ || !(holders_.are_inferred() || holders_.has_declared())) return;
  const auto check = [this](const Term& id) -> std::optional<HandoffSchedule::Move> {
    const KnownChild* const child = children_.find(id);
    const bool goes = child && child->owner && !is_ours(child) && moves(*child) && !moves(id) &&
                      !ending_.contains(id) && !passivating_.contains(id) &&
                      children_.running(id).has_value();
    if (!goes) return std::nullopt;
    return HandoffSchedule::Move{id, *child->owner, trial_for(id, *child->owner)};
  };
  schedule_.begin_moves(now, check, [this, now](const HandoffSchedule::Move& move) {
    if (is_over(move.id, *children_.find(move.id))) effects_.add(MgrStop{move.id});
    else hand_off(move.id, move.target, now);
  });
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
  if (holders_.are_recorded()) declarations_.hold_for(id, target);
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
  // After a passivation, its next caller would have to wait for the setup.
  const bool is_heavy = is_heavy_ && is_heavy_(view.pid);
  if (const auto trial = trial_for(id, target)) {
    plan.may_passivate = !is_heavy && schedule_.trials().has_passed(*trial);
    schedule_.trials().begin(id, *trial, now);
  }
  if (purpose == Purpose::replay) plan.order = Order::start_first;
  else if (local_->flags().handoff == HandoffOrder::stop_first) plan.order = Order::stop_first;
  else if (plan.may_passivate || (saved_->has(id) && !by_state && !mutated(Mutation::early_read)))
    plan.order = Order::pause_first;
  plan.serves_during_setup = (is_heavy || (by_state && !plan.may_passivate)) &&
                             plan.order != Order::stop_first && purpose == Purpose::move &&
                             plan.peer == Peer::current;
  out_.begin(std::move(plan), now);
}

void ChildManager::conclude(const handoff::Outcome& outcome, Instant now) {
  const Term& id = outcome.id;
  const bool local = outcome.target == members_.self();
  // The source has left such an instance paused. The end of a replay may change its standing.
  const bool is_stale = outcome.failure && saved_->standing(id) == Standing::stale;
  schedule_.trials().conclude(outcome);
  if (outcome.cut_replies)
    effects_.report(SupReport::Level::notice, id,
                    " has moved with deferred replies open, so those calls run again or exit "
                    "with reply_lost");
  if (local) {
    conclude_local(outcome);
  } else if (outcome.passivated) {
    history_.moves.add(outcome.took);
    retries_.erase(id);
  } else if (!outcome.failure) {
    history_.moves.add(outcome.took);
    retries_.erase(id);
    declarations_.handed_off(id, outcome.target, now);
    // An instance that was restarted meanwhile is not the one whose state has moved. The entry of
    // one that was terminated goes too, or restart_child would start a second instance from it.
    if (children_.view(id)) remove_entry(id);
  } else if (local_ && !stood_down_) {
    const auto tell = outcome.transient ? Failure::Tell::late : Failure::Tell::now;
    retries_.later({id, "move to " + to_text(outcome.target) + ": " + *outcome.failure, tell, false,
                    outcome.transient},
                   now);
    // A server has saved what it has acknowledged, so a stop need not wait until it can move.
    if (const auto running = children_.running(id);
        running && leaving_ && !outcome.transient && !is_stale)
      passivate(id, running->pid, now);
    if (mutated(Mutation::stop_after_failure)) depose(id);
  }
  if (is_stale) {
    depose(id);
    if (local_ && !ending_.contains(id)) effects_.add(release_held_requests(id));
  } else if (!local || !outcome.failure || outcome.transient ||
             outcome.purpose == handoff::Purpose::replay) {
    schedule_.review(id);
  }
  declarations_.release_if_gone(id, now);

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

// ---- handoffs to this member -----------------------------------------------------------------

void ChildManager::admit_offers() {
  const bool refuses_all = !local_ || stood_down_ || leaving_;
  if (!knows_holders() && !refuses_all) return;
  for (handoff::Target::Offered& offered : in_.take_offers()) {
    // A server starts as an activation here would, since a deploy may have renamed its module.
    if (local_ && local_->flags().on_demand && is_server_spec(offered.offer.spec))
      offered.offer.spec = to_map(local_->flags().on_demand->spec_for(offered.id));
    admit(offered);
  }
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

  // A link that heals can deliver an offer after its sender has left the view. That member would
  // stay on record as the holder, since it releases nothing any more.
  const bool is_late = holders_.are_recorded() && !holders_.others().contains(offered.source);
  if (leaving_ || is_late) return in_.refuse(offered, atom("not_ready"));
  KnownChild& child = children_.add(spec);
  if (!settled_) return in_.refuse(offered, atom("not_ready"));
  if (owner_of(child) != members_.self()) return in_.refuse(offered, atom("not_owner"));
  child.owner = children_.name(members_.self());
  child.seen_here = true;
  if (holders_.are_recorded()) holders_.add(offered.source, id);
  const auto view = local_->find(id);
  if (out_.contains(id) || starts_.is_starting(id) || ending_.contains(id) ||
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
  if (offered.offer.intent != handoff::Intent::ask) holders_.asks().erase(id);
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
  schedule_.review(id);
  if (arrival.arrived) {
    holders_.remove(arrival.source, id);
    starts_.stop_awaiting(id);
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

void ChildManager::review_instance(const Term& id, Instant now) {
  if (!children_.running(id) || moves(id) || ending_.contains(id) || passivating_.contains(id))
    return;
  const auto hand_off_here = [&](handoff::Purpose purpose) {
    if (schedule_.has_room()) begin_handoff(id, members_.self(), purpose, now);
    else schedule_.review_when_there_is_room(id);
  };
  const Standing standing = saved_->standing(id);
  // A server on demand is not among the known children until the ring changes.
  const KnownChild* const child = children_.find(id);
  const Result<Term> owner = owner_of(id);
  const bool ours = child ? is_ours(child) : owner && *owner == members_.self();
  if (standing == Standing::stale) depose(id);
  else if (holders_.find(id)) schedule_.review_after_release(id);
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
  if (children_.is_busy(id)) remove_entry(id);
}

// Requests for the child wait until stopped().
void ChildManager::remove_entry(const Term& id) {
  if (ending_.insert(id).second) effects_.add(MgrStop{id});
}

// After a deposition, or because nobody named it; then it may have been named again meanwhile.
void ChildManager::stopped(const Term& id, Instant now) {
  if (ending_.erase(id) > 0 && !moves(id)) effects_.add(release_held_requests(id));
  declarations_.release_if_gone(id, now);
  if (KnownChild* const child = children_.find(id); child && !child->wanted) {
    if (!moves(id)) children_.forget(id);
  } else if (child) {
    child->seen_here = false;
    child->in_table = true;
    if (!stood_down_) place(id, *child, now, false);
  }
  pump(now);
}

// ---- children on demand ----------------------------------------------------------------------

void ChildManager::passivate(const Term& id, const Term& pid, Instant) {
  const auto view = children_.running(id);
  if (!view || view->pid != pid || !view->spec.is_on_demand() || moves(id) || ending_.contains(id))
    return;
  if (passivating_.try_emplace(id, pid).second) effects_.add(MgrPassivate{id, pid});
}

std::optional<ViewNumber> ChildManager::delegate(const Term& id, const Term& node) {
  const auto owner = owner_of(id);
  if (!holders_.are_recorded() || !knows_holders() || !owner || *owner != members_.self() ||
      !holders_.others().contains(node) || holders_.find(id) || children_.view(id) || moves(id))
    return std::nullopt;
  holders_.add(node, id);
  return holders_.view();
}

void ChildManager::delegation_declined(const Term& id, const Term& node, ViewNumber view) {
  if (view == holders_.view()) holders_.remove(node, id);
}

bool ChildManager::accept_delegation(const Term& id, const Term& owner, ViewNumber view) {
  if (!holders_.has_declared() || view != holders_.view() || !holders_.others().contains(owner) ||
      stood_down_ || leaving_ || children_.view(id) || moves(id))
    return false;
  return declarations_.hold_for(id, owner);
}

// States that have diverged are merged by a handoff.
std::optional<ActivationTrials::Subject> ChildManager::trial_for(const Term& id,
                                                                 const Term& target) const {
  if (!local_->flags().on_demand || !children_.running(id)->spec.is_on_demand() ||
      !holders_.are_recorded() || target == members_.self())
    return std::nullopt;
  const Standing standing = saved_->standing(id);
  if (standing == Standing::stale || standing == Standing::diverged || saved_->has_branches(id))
    return std::nullopt;
  return ActivationTrials::Subject{target, saved_->has_state(id)};
}

// An instance that crashes meanwhile is restarted, and may have missed its handoff.
void ChildManager::follow_passivation(const Term& id, Instant now) {
  const auto found = passivating_.find(id);
  if (found == passivating_.end()) return;
  const auto view = children_.running(id);
  if (view && view->pid == found->second) return;
  passivating_.erase(found);
  KnownChild* const child = children_.find(id);
  if (!child) return;
  if (!children_.view(id)) children_.forget(id);
  else if (child->owner && !is_ours(child)) place_elsewhere(id, *child, now);
}

// ---- queries ---------------------------------------------------------------------------------

Result<Term> ChildManager::owner_of(const Term& id) const {
  if (members_.nobody()) return Error{"no member is up"};
  const auto key = children_.key_of(id);
  if (!key) return Error{key.error()};
  const Term node = waits_for(id, *members_.ring());
  if (node.is_atom()) return Error{"it waits for " + to_text(node)};
  return members_.ring()->owner(*key);
}

Term ChildManager::waits_for(const Term& id, const Ring& ring) const {
  const KnownChild* const child = children_.find(id);
  return child && waits(*child, ring) ? child->node() : Term();
}

bool ChildManager::drained() const {
  if (!leaving_) return false;
  return !local_ || out_.size() + local_->active() + local_->starting() == 0;
}

bool ChildManager::nobody_takes(Instant now) const {
  if (!leaving_ || !local_ || now - leaving_since_ < kLastTries || out_.size() + in_.size() > 0)
    return false;
  if (members_.nobody()) return true;
  bool hopeless = true;
  local_->for_each([&](const Supervisor::View& view) {
    if (view.state == Supervisor::ChildState::down) return;
    const KnownChild* const child = children_.find(view.spec.id);
    if (child && !child->has_position) return;  // it has no owner at all
    const Retries::Retry* const retry = retries_.find(view.spec.id);
    hopeless = hopeless && retry && retry->last.hopeless && now - retry->since >= kLastTries / 2;
  });
  return hopeless;
}

PlacementReport ChildManager::report() const {
  return PlacementReport(
      {members_, children_, starts_, retries_, holders_, schedule_, out_, in_, settled_, leaving_});
}

}  // namespace supervisorring
