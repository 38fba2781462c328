// An offer times out after 20 s plus the migrate timeout. It is repeated 10 s before that, and a
// target that is still starting the candidate answers `vacant`, which renews the time. A failed
// handoff is retried after 200 ms to 30 s. `migrate/3` and `conflict/3` run on the source if that
// is a BEAM, and otherwise on the target.
#include "placement/handoff/source.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"
#include "supervisorring/external_format.h"

namespace supervisorring::handoff {

namespace {

bool is_in_pieces(const Term& state) { return state.is_tagged(kInPieces, 2); }

std::size_t state_bytes(const Term& state) {
  if (state.is_nil()) return 0;
  if (is_in_pieces(state)) return static_cast<std::size_t>(state[1].to_int64());
  return state[0].is_binary() ? state[0].bytes().size() : external_form(state).size();
}

}  // namespace

template <class Predicate>
std::vector<Term> Source::ids_where(Predicate holds) const {
  std::vector<Term> ids;
  for (const auto& [id, handoff] : handoffs_)
    if (holds(handoff)) ids.push_back(id);
  return ids;
}

// ---- the way forward -------------------------------------------------------------------------

void Source::begin(Plan plan, Instant now) {
  const Term id = plan.id;
  Handoff& handoff = handoffs_.try_emplace(id, Handoff{std::move(plan), now}).first->second;
  handoff.number = new_number();
  // A C++ child merges the saved state itself. A shadow could not have its registered name.
  if (handoff.plan.purpose == Purpose::replay && handoff.plan.instance.native)
    handoff.there = handoff.plan.instance;
  if (handoff.plan.may_stop_first)
    command(handoff, Phase::inspecting, Inspect{handoff.plan.instance});
  else start(handoff, now);
}

void Source::start(Handoff& handoff, Instant now) {
  const bool asks = handoff.plan.order == Order::stop_first && handoff.plan.target != self_ &&
                    handoff.plan.peer == Peer::current;
  if (asks) offer(handoff, Intent::ask, now);
  else advance(handoff, now);
}

// Takes the next step that the order of the handoff calls for.
void Source::advance(Handoff& handoff, Instant now) {
  const Plan& plan = handoff.plan;
  const Intent intent = plan.purpose == Purpose::replay ? Intent::shadow : Intent::start;
  const bool offers =
      !handoff.there && (plan.order == Order::start_first || plan.serves_during_setup);
  // The instance that a legacy member starts is no candidate, so it must not wait there.
  const bool needs_room = !offers || plan.peer != Peer::current;
  if (needs_room && !admit_or_queue(handoff, now)) return;
  if (offers) return offer(handoff, intent, now);
  if (!std::exchange(handoff.paused, true)) {
    // Only a suspended server can say for certain that it owes no reply.
    const bool suspend =
        plan.order != Order::start_first || plan.purpose == Purpose::merge || plan.on_demand;
    return command(handoff, Phase::pausing, Pause{plan.instance.pid, suspend});
  }
  if (!handoff.there && plan.order == Order::stop_first && !handoff.stopped) {
    handoff.stopped = true;
    effects_.emplace_back(Record{plan.id, atom("stopping")});
    return command(handoff, Phase::stopping, Stop{plan.instance});
  }
  if (!handoff.there) return offer(handoff, intent, now);
  if (handoff.stopped) return await_commit(handoff, now);
  transfer(handoff, now);
}

// In a merge the target has paused its instance already, so that is never queued.
bool Source::admit_or_queue(Handoff& handoff, Instant now) {
  if (handoff.admitted) return true;
  const bool has_room = queued_.empty() && admitted_ < window_.size(now);
  if (has_room || handoff.plan.purpose == Purpose::merge) {
    admit(handoff, now);
    return true;
  }
  handoff.phase = Phase::queued;
  handoff.deadline.reset();
  queued_.push_back(handoff.plan.id);
  return false;
}

void Source::admit(Handoff& handoff, Instant now) {
  handoff.admitted = now;
  handoff.crowd = ++admitted_;
  admitted_at_ = now;
}

void Source::admit_queued(Instant now) {
  const std::size_t most = window_.size(now);
  if (admitted_ > most / 2 && now - admitted_at_ < kWaveInterval) return;
  for (; !queued_.empty() && admitted_ < most; queued_.pop_front()) {
    const auto found = handoffs_.find(queued_.front());
    if (found == handoffs_.end() || found->second.phase != Phase::queued) continue;
    admit(found->second, now);
    advance(found->second, now);
  }
}

// An instance that has a duplicate or has been overtaken must not go on serving.
bool Source::may_await_replies(const Handoff& handoff, Instant now) const {
  const Plan& plan = handoff.plan;
  if (plan.purpose != Purpose::move || plan.peer != Peer::current || plan.target == self_)
    return false;
  const Standing standing = saved_->standing(plan.id);
  if (standing == Standing::stale || standing == Standing::diverged) return false;
  return now < reply_waits_end_ &&
         now < handoff.replies_awaited_since.value_or(now) + kLongestReplyWait;
}

void Source::await_replies(Handoff& handoff, Instant now) {
  Plan& plan = handoff.plan;
  // A candidate's state would be out of date, and the next pause must not wait for another start.
  if (std::exchange(handoff.there, std::nullopt)) send(handoff, Abort{});
  if (plan.order == Order::start_first) plan.order = Order::pause_first;
  plan.serves_during_setup = false;
  resume(handoff);
  handoff.paused = false;
  handoff.admitted.reset();
  --admitted_;
  if (!handoff.replies_awaited_since) handoff.replies_awaited_since = now;
  awaiting_replies_.insert(plan.id);
  handoff.number = new_number();
  command(handoff, Phase::awaiting_replies, AwaitReplies{plan.instance.pid});
}

void Source::end_reply_wait(Handoff& handoff) {
  awaiting_replies_.erase(handoff.plan.id);
  // A late result of AwaitReplies must not pass for that of the next command.
  handoff.number = new_number();
  handoff.phase = Phase::queued;
  // It goes first, since the server turns calls back only for a moment.
  queued_.push_front(handoff.plan.id);
}

void Source::offer(Handoff& handoff, Intent intent, Instant now) {
  handoff.phase = intent == Intent::ask ? Phase::asking : Phase::offered;
  handoff.deadline = now + kMoveStepTimeout + migrate_timeout_;
  handoff.revision = saved_->revision(handoff.plan.id);
  handoff.has_repeated_offer = false;
  send_offer(handoff, intent);
}

void Source::send_offer(const Handoff& handoff, Intent intent) {
  const Plan& plan = handoff.plan;
  send(handoff, Offer{plan.spec, intent, plan.instance.native && !plan.beside_beam,
                      plan.serves_during_setup && !handoff.paused ? plan.instance.pid : Term(),
                      plan.is_fallback});
}

// A start may take any time, and a timeout would only repeat it. So the deadline is for a target
// that no longer says that it is starting the candidate.
void Source::repeat_offers(Instant now) {
  for (auto& [id, handoff] : handoffs_)
    if (handoff.phase == Phase::offered && handoff.plan.peer == Peer::current &&
        handoff.plan.purpose == Purpose::move && now < handoff.deadline &&
        now + kMoveStepTimeout / 2 >= handoff.deadline &&
        !std::exchange(handoff.has_repeated_offer, true))
      send_offer(handoff, Intent::start);
}

void Source::offer_anew(Handoff& handoff, Instant now) {
  handoff.number = new_number();
  handoff.there.reset();
  offer(handoff, Intent::start, now);
}

void Source::transfer(Handoff& handoff, Instant now) {
  const Plan& plan = handoff.plan;
  ++handoff.transfers;
  // The first transfer has shown that there is no migrate, so the instance can stay suspended.
  if (handoff.transfers > 1 && handoff.callback == Callback::none && !plan.instance.native &&
      plan.purpose == Purpose::move)
    return transferred(handoff, {}, now);
  if (plan.purpose == Purpose::replay)
    return command(handoff, Phase::transferring,
                   Transfer{plan.spec, *handoff.there, plan.instance, Callback::conflict, true});
  const Standing standing = saved_->standing(plan.id);
  // An instance that has merged several saved states, and not saved since, has more than the
  // target.
  const bool is_included = standing == Standing::latest && !saved_->has_branches(plan.id);
  handoff.yields = plan.purpose == Purpose::merge && (is_included || standing == Standing::stale);
  if (handoff.yields) return await_commit(handoff, now);
  const Callback callback = plan.purpose == Purpose::merge ? Callback::conflict : Callback::migrate;
  Longer longer = Longer::unknown;
  if (knows_histories(handoff))
    longer = handoff.since < handoff.since_there ? Longer::from : Longer::to;
  command(handoff, Phase::transferring,
          Transfer{plan.spec, plan.instance, *handoff.there, callback, false, longer});
}

// The time for which a server has been active says nothing about its state.
bool Source::knows_histories(const Handoff& handoff) {
  return handoff.plan.purpose == Purpose::merge && !handoff.plan.on_demand && handoff.since &&
         handoff.since_there;
}

// The target gives way only to a state that a move can bring there.
bool Source::outranks(const Handoff& handoff) const {
  if (!knows_histories(handoff) || handoff.yields || handoff.callback != Callback::none ||
      handoff.since >= handoff.since_there)
    return false;
  return (!handoff.state.is_nil() && handoff.there->native) || saved_->has_state(handoff.plan.id);
}

void Source::transferred(Handoff& handoff, const Done& done, Instant now) {
  const Plan& plan = handoff.plan;
  handoff.callback = done.callback;
  handoff.state = done.state;
  handoff.leaves_state = done.leaves_state;
  if (plan.purpose == Purpose::replay) {
    if (saved_->standing(plan.id) == Standing::stale)
      return fail(handoff, "its own saved state has been replaced", true, now);
    if (done.callback != Callback::conflict && saved_->has_longer_branch(plan.id))
      return fail(handoff, "another saved state has a longer history", false, now);
    send(handoff, Abort{});
    resume(handoff);
    if (done.callback != Callback::conflict)
      effects_.emplace_back(Dropped{plan.id, "its checkpoints diverged, and it has no conflict"});
    return finish(handoff, now);
  }
  const bool saved_since = done.state.is_nil() && saved_->revision(plan.id) != handoff.revision;
  const bool outdated = (done.disturbed || saved_since) && !mutated(Mutation::early_read);
  if (outdated && plan.purpose == Purpose::move && plan.peer == Peer::current &&
      handoff.transfers < kMaxTransfers) {
    send(handoff, Abort{});
    return offer_anew(handoff, now);
  }
  const bool lacks_checkpoint =
      saved_since && done.callback == Callback::none && plan.purpose == Purpose::move;
  if (done.disturbed || lacks_checkpoint)
    effects_.emplace_back(Dropped{plan.id, "it was called by its pid while its state was read"});
  await_commit(handoff, now);
}

void Source::await_commit(Handoff& handoff, Instant now) {
  if (handoff.since) handoff.history = now - *handoff.since;
  handoff.outranks = outranks(handoff);
  handoff.phase = Phase::ready;
  handoff.deadline.reset();
  ready_.push_back(handoff.plan.id);
  commit_ready();
}

void Source::commit_ready() {
  std::erase_if(ready_, [&](const Term& id) {
    const auto found = handoffs_.find(id);
    if (found == handoffs_.end() || found->second.phase != Phase::ready) return true;
    Handoff& handoff = found->second;
    const Plan& plan = handoff.plan;
    std::size_t& in_flight = bytes_in_flight_[plan.target];
    if (in_flight >= kMaxBytesInFlight) return false;
    // Measuring a state takes as long as encoding it, so the window paces that too.
    handoff.bytes = state_bytes(handoff.state);
    in_flight += handoff.bytes;
    handoff.sent = 0;

    // A legacy member is sent no state.
    if (!is_in_pieces(handoff.state) || plan.peer == Peer::legacy) commit(handoff);
    else read_piece(handoff);
    return true;
  });
}

// After the last piece, it commits.
void Source::read_piece(Handoff& handoff) {
  if (handoff.sent == handoff.bytes) return commit(handoff);
  command(handoff, Phase::sending, ReadPiece{handoff.plan.instance.pid, handoff.sent});
}

void Source::send_piece(Handoff& handoff, const Term& bytes, Instant now) {
  send(handoff, Piece{handoff.sent, handoff.bytes, bytes});
  handoff.sent += bytes.bytes().size();
  handoff.deadline = now + kMoveStepTimeout;
}

void Source::commit(Handoff& handoff) {
  const Plan& plan = handoff.plan;
  handoff.phase = Phase::committing;
  handoff.deadline.reset();
  // A stopped child that is restarted here competes with the first target for the same claim.
  if (handoff.claim.is_nil()) handoff.claim = saved_->offer_claim(plan.id);
  if (plan.target != self_ && plan.peer == Peer::current && !plan.instance.native) {
    const Term record = tuple(integer(static_cast<std::int64_t>(handoff.number)), plan.target,
                              plan.spec, plan.instance.pid, handoff.there->pid,
                              Term::boolean(plan.purpose == Purpose::merge), handoff.claim);
    effects_.emplace_back(Record{plan.id, record});
  }
  send_commit(handoff);
}

void Source::send_commit(const Handoff& handoff) {
  const Plan& plan = handoff.plan;
  const bool merges = plan.purpose == Purpose::merge;
  const bool carried = handoff.callback != Callback::none || !handoff.state.is_nil();
  send(handoff, Commit{merges ? Term() : handoff.there->pid,
                       is_in_pieces(handoff.state) ? atom(kInPieces) : handoff.state,
                       merges || carried ? saved_->lineage(plan.id) : Term(), handoff.claim,
                       handoff.history, handoff.outranks});
}

void Source::leave_commit(Handoff& handoff) {
  const auto in_flight = bytes_in_flight_.find(handoff.plan.target);
  if (in_flight != bytes_in_flight_.end() && (in_flight->second -= handoff.bytes) == 0)
    bytes_in_flight_.erase(in_flight);
  effects_.emplace_back(Record{handoff.plan.id, std::nullopt});
}

void Source::finish(Handoff& handoff, Instant now) {
  const Plan& plan = handoff.plan;
  outcomes_.push_back(handoff.failed.value_or(
      Outcome{plan.id, plan.target, plan.purpose, now - handoff.began, std::nullopt}));
  outcomes_.back().is_fallback = plan.is_fallback;
  outcomes_.back().on_demand = plan.on_demand;
  outcomes_.back().cut_replies = handoff.owes_replies && !handoff.failed;
  awaiting_replies_.erase(plan.id);
  if (handoff.admitted) {
    if (handoff.failed) window_.failed(now);
    else window_.succeeded({now - *handoff.admitted, std::max(handoff.crowd, admitted_)}, now);
    --admitted_;
  }
  handoffs_.erase(outcomes_.back().id);
}

// ---- answers ---------------------------------------------------------------------------------

void Source::received(const Term& node, const Message& message, Instant now) {
  const auto found = handoffs_.find(message.id);
  const Step& step = message.step;
  if (found == handoffs_.end() || found->second.number != message.number ||
      found->second.plan.target != node) {
    if (std::holds_alternative<Started>(step) || std::holds_alternative<Running>(step))
      effects_.emplace_back(Send{node, {message.id, message.number, Abort{}}});
    return;
  }
  Handoff& handoff = found->second;
  const bool waits = handoff.phase == Phase::asking || handoff.phase == Phase::offered;
  if (const auto* refused = std::get_if<Refused>(&step)) {
    handle_refused(handoff, refused->why, now);
  } else if (const auto* taken = std::get_if<Taken>(&step)) {
    handle_taken(handoff, *taken);
  } else if (const auto* running = std::get_if<Running>(&step); running && waits) {
    handle_running(handoff, *running, now);
  } else if (const auto* started = std::get_if<Started>(&step); started && waits) {
    handle_started(handoff, *started, now);
  } else if (std::holds_alternative<NextPiece>(step) && handoff.phase == Phase::sending) {
    read_piece(handoff);
  } else if (std::holds_alternative<Vacant>(step) && handoff.phase == Phase::asking) {
    advance(handoff, now);
  } else if (std::holds_alternative<Vacant>(step) && handoff.phase == Phase::offered) {
    handoff.deadline = now + kMoveStepTimeout + migrate_timeout_;
    handoff.has_repeated_offer = false;
  }
  if (!ready_.empty()) commit_ready();
}

void Source::handle_started(Handoff& handoff, const Started& started, Instant now) {
  if (handoff.plan.order == Order::pause_first && !handoff.paused && !started.is_held) {
    send(handoff, Abort{});
    handoff.number = new_number();
    handoff.plan.serves_during_setup = false;
  } else {
    handoff.there = started.candidate;
  }
  advance(handoff, now);
}

void Source::handle_running(Handoff& handoff, const Running& running, Instant now) {
  // A conflict function needs both instances, unless the commit carries a C++ child's state.
  if (handoff.stopped && (handoff.state.is_nil() || !running.instance.native))
    return fail(handoff, "another instance has got there first", true, now);
  handoff.plan.purpose = Purpose::merge;
  handoff.there = running.instance;
  handoff.lineage_there = running.lineage;
  if (running.history) handoff.since_there = now - *running.history;
  advance(handoff, now);
}

void Source::handle_refused(Handoff& handoff, const Term& why, Instant now) {
  if (handoff.phase == Phase::retiring) return;
  if (const Plan& plan = handoff.plan; why.is_atom(kNotDefined) && !handoff.failed) {
    handoff.failed = Outcome{plan.id, plan.target, plan.purpose, now - handoff.began,
                             "its code does not define this static child"};
    handoff.failed->transient = handoff.failed->is_undefined = true;
  }
  if (const Plan& plan = handoff.plan; why.is_tagged(kDeclined, 2) && !handoff.failed) {
    handoff.failed =
        Outcome{plan.id, plan.target, plan.purpose, now - handoff.began, "its owner cannot run it"};
    handoff.failed->transient = true;
    handoff.failed->declined = why[1];
  }
  const std::string text = why.is_binary() ? std::string(why.bytes()) : to_text(why, 200);
  if (const Plan& plan = handoff.plan;
      why.is_binary() && handoff.phase == Phase::offered && !handoff.failed) {
    handoff.failed =
        Outcome{plan.id, plan.target, plan.purpose, now - handoff.began, "refused: " + text};
    handoff.failed->is_refused = true;
  }
  fail(handoff, "refused: " + text, why.is_atom(), now);
}

void Source::handle_taken(Handoff& handoff, const Taken& taken) {
  if (handoff.phase != Phase::committing) return;
  const Plan& plan = handoff.plan;
  // A C++ child without a state has nothing to merge.
  const bool by_state =
      plan.instance.native && handoff.there->native && handoff.callback == Callback::none;
  const bool merged = by_state ? taken.merged : handoff.callback == Callback::conflict;
  if (plan.purpose == Purpose::merge && !handoff.yields && !merged) {
    // In place of conflict, migrate overwrites the target's state.
    const bool overwritten = handoff.callback == Callback::migrate;
    effects_.emplace_back(Dropped{plan.id,
                                  "it also ran on " + to_text(plan.target, 100) +
                                      ", and no conflict function merged both states",
                                  overwritten ? handoff.lineage_there : saved_->lineage(plan.id)});
  }
  if (plan.purpose == Purpose::move) report_state_left_behind(handoff);
  leave_commit(handoff);
  command(handoff, Phase::retiring,
          Retire{plan.instance, handoff.there->pid, plan.peer == Peer::legacy});
}

// Only migrate and checkpoints carry a state from one language to the other. A current target
// itself reports a C++ state that it cannot load.
void Source::report_state_left_behind(const Handoff& handoff) {
  const Plan& plan = handoff.plan;
  if (handoff.leaves_state)
    effects_.emplace_back(
        Dropped{plan.id, "migrate does not run between C nodes, and its class has no save_state"});
  if (plan.instance.native == handoff.there->native || handoff.callback != Callback::none ||
      plan.on_demand)
    return;
  const bool can_restore = plan.peer != Peer::legacy && saved_->has_state(plan.id);
  if (can_restore) return;
  if (!plan.instance.native)
    effects_.emplace_back(Dropped{
        plan.id, "no migrate has run, and a C++ child cannot load the state of a BEAM process"});
  else if (plan.peer != Peer::current && (!handoff.state.is_nil() || saved_->has_state(plan.id)))
    effects_.emplace_back(
        Dropped{plan.id, "no migrate has run, and a BEAM process cannot load a C++ state"});
}

void Source::done(const Ticket& ticket, const Done& done, Instant now) {
  const auto found = handoffs_.find(ticket.id);
  if (found == handoffs_.end() || found->second.number != ticket.number) return;
  Handoff& handoff = found->second;
  if (handoff.phase == Phase::retiring) {
    send(handoff, Open{});
    return finish(handoff, now);
  }
  if (handoff.phase == Phase::awaiting_replies) return end_reply_wait(handoff);
  if (handoff.phase == Phase::inspecting) {
    if (done.carries_nothing) handoff.plan.order = Order::stop_first;
    if (done.carries_nothing) handoff.plan.serves_during_setup = false;
    return start(handoff, now);
  }
  // A legacy member cannot be told to discard its instance, so that one runs on without the state.
  const bool goes_on = handoff.plan.peer == Peer::legacy && handoff.phase == Phase::transferring;
  if (done.error && goes_on) {
    effects_.emplace_back(Dropped{ticket.id, *done.error});
    return transferred(handoff, {.callback = Callback::migrate}, now);
  }
  if (done.error) {
    if (handoff.phase == Phase::stopping) handoff.stopped = false;
    fail(handoff, *done.error, false, now);
    return commit_ready();
  }
  if (handoff.phase == Phase::sending) return send_piece(handoff, done.piece, now);
  if (handoff.phase == Phase::transferring) return transferred(handoff, done, now);
  if (handoff.phase == Phase::pausing) {
    handoff.plan.instance = done.instance;
    handoff.owes_replies = done.owes_replies;
    if (done.history) handoff.since = now - *done.history;
    if (done.owes_replies && may_await_replies(handoff, now)) return await_replies(handoff, now);
  } else if (handoff.phase == Phase::stopping) {
    handoff.state = done.state;
  } else if (handoff.phase != Phase::passivating) {
    return;
  }
  if (done.idle && handoff.phase == Phase::passivating) {
    finish(handoff, now);
    outcomes_.back().passivated = true;
    return;
  }
  if (done.idle && handoff.plan.may_passivate && !handoff.there)
    return command(handoff, Phase::passivating, Passivate{handoff.plan.instance});
  if (handoff.stopped) effects_.emplace_back(Record{ticket.id, std::nullopt});
  if (std::exchange(handoff.interrupted, false))
    return fail(handoff, "the connection went", true, now);
  advance(handoff, now);
}

// ---- failures --------------------------------------------------------------------------------

void Source::fail(Handoff& handoff, std::string why, bool transient, Instant now) {
  Plan& plan = handoff.plan;
  if (handoff.phase == Phase::sending || handoff.phase == Phase::committing) leave_commit(handoff);
  if (handoff.phase == Phase::stopping) effects_.emplace_back(Record{plan.id, std::nullopt});
  send(handoff, Abort{});
  const bool restarts_here = handoff.stopped && (plan.target != self_ || plan.former_spec);
  if (!handoff.failed)
    handoff.failed =
        Outcome{plan.id, plan.target, plan.purpose, now - handoff.began, std::move(why), transient};
  if (restarts_here) {
    plan.spec = std::exchange(plan.former_spec, std::nullopt).value_or(plan.spec);
    plan.target = self_;
    plan.purpose = Purpose::move;
    plan.peer = Peer::current;
    plan.is_fallback = false;
    return offer_anew(handoff, now);
  }
  if (handoff.stopped && !handoff.state.is_nil() && now - handoff.began < kRestartTimeout) {
    handoff.phase = Phase::stranded;
    handoff.deadline = now + kRestartInterval;
    return;
  }
  if (handoff.stopped && !handoff.state.is_nil())
    effects_.emplace_back(Dropped{plan.id, "it was stopped for a handoff, and did not start"});
  resume(handoff);
  finish(handoff, now);
}

void Source::resume(const Handoff& handoff) {
  const Plan& plan = handoff.plan;
  // A stale instance is terminated, and must not serve the requests that are held.
  if (!handoff.paused || (!handoff.stopped && saved_->standing(plan.id) == Standing::stale)) return;
  effects_.emplace_back(
      Command{{Side::source, plan.id, handoff.number}, Resume{plan.instance.pid}});
}

bool Source::is_past_return(const Term& id) const {
  const Handoff& handoff = handoffs_.at(id);
  // A conflict function that has begun must not run again, and a legacy member keeps its instance.
  const bool irrevocable =
      handoff.there && (handoff.plan.purpose != Purpose::move || handoff.plan.peer == Peer::legacy);
  return handoff.stopped || irrevocable || handoff.phase >= Phase::committing;
}

void Source::cancel(const Term& id, const std::string& why, Instant now) {
  if (!is_past_return(id)) fail(handoffs_.at(id), why, true, now);
}

// An instance may stop itself in migrate, so the result of a transfer counts more than its exit.
void Source::instance_is(const Term& id, const Term& pid, Instant now) {
  Handoff& handoff = handoffs_.at(id);
  if (handoff.plan.instance.pid != pid && !handoff.stopped && handoff.phase < Phase::transferring)
    fail(handoff, "it does not run any more", true, now);
}

void Source::interrupted(const Term& node, Instant now) {
  for (auto& [id, handoff] : handoffs_)
    if (handoff.plan.target == node &&
        (handoff.phase == Phase::stopping || handoff.phase == Phase::passivating))
      handoff.interrupted = true;
  const auto is_open = [&](const Handoff& handoff) {
    return handoff.plan.target == node && handoff.phase < Phase::committing &&
           handoff.phase != Phase::stopping;
  };
  for (const Term& id : ids_where(is_open))
    fail(handoffs_.at(id), "the connection went", true, now);
}

void Source::repeat_commits(const Term& node) {
  for (const auto& [id, handoff] : handoffs_)
    if (handoff.plan.target == node && handoff.phase == Phase::committing) send_commit(handoff);
}

void Source::lost(const Term& node, Instant now) {
  interrupted(node, now);
  const auto is_undecided = [&](const Handoff& handoff) {
    return handoff.plan.target == node && handoff.phase == Phase::committing;
  };
  for (const Term& id : ids_where(is_undecided))
    fail(handoffs_.at(id), "the connection went", true, now);
}

void Source::abandon_all(const std::string& why, Instant now) {
  for (const Term& id :
       ids_where([](const Handoff& each) { return each.phase != Phase::retiring; })) {
    Handoff& handoff = handoffs_.at(id);
    if (std::exchange(handoff.stopped, false)) effects_.emplace_back(Dropped{id, why});
    fail(handoff, why, true, now);
  }
}

void Source::forget_all() {
  handoffs_.clear();
  queued_.clear();
  ready_.clear();
  awaiting_replies_.clear();
  bytes_in_flight_.clear();
  admitted_ = 0;
}

void Source::timeout(Instant now) {
  repeat_offers(now);
  for (auto& [id, handoff] : handoffs_)
    if (handoff.phase == Phase::awaiting_replies && !may_await_replies(handoff, now))
      end_reply_wait(handoff);
  const auto is_late = [now](const Handoff& each) {
    return each.deadline && *each.deadline <= now;
  };
  for (const Term& id : ids_where(is_late)) {
    Handoff& handoff = handoffs_.at(id);
    if (handoff.phase == Phase::stranded) offer_anew(handoff, now);
    else fail(handoff, "no answer in time", false, now);
  }
  // A handoff that has failed while it was sending has made room.
  if (!ready_.empty()) commit_ready();
}

void Source::take_over(const Term& id, const Term& record, Instant now) {
  if (!record.is_tuple(7) || !record[0].is_int64() || !record[1].is_atom() || !record[4].is_pid())
    return void(effects_.emplace_back(Record{id, std::nullopt}));
  const bool merges = record[5].is_atom("true");
  Handoff handoff{{id, record[2], {record[3], record[3]}, record[1]}, now};
  handoff.plan.purpose = merges ? Purpose::merge : Purpose::move;
  handoff.number = Number{record[0].to_int64()};
  handoff.phase = Phase::committing;
  handoff.paused = true;
  handoff.there = Instance{record[4], record[4]};
  handoff.claim = record[6];
  handoffs_.try_emplace(id, std::move(handoff));
}

// ---- helpers ---------------------------------------------------------------------------------

void Source::command(Handoff& handoff, Phase phase, Verb verb) {
  handoff.phase = phase;
  handoff.deadline.reset();  // whoever executes a command limits its time
  effects_.emplace_back(Command{{Side::source, handoff.plan.id, handoff.number}, std::move(verb)});
}

void Source::send(const Handoff& handoff, Step step) {
  effects_.emplace_back(
      Send{handoff.plan.target, {handoff.plan.id, handoff.number, std::move(step)}});
}

Number Source::new_number() {
  return std::exchange(next_, Number{static_cast<std::int64_t>(next_) + 1});
}

std::vector<Term> Source::undecided() const {
  std::vector<Term> targets;
  for (const auto& [id, handoff] : handoffs_)
    if (handoff.phase == Phase::committing && std::ranges::count(targets, handoff.plan.target) == 0)
      targets.push_back(handoff.plan.target);
  return targets;
}

std::size_t Source::begun_since(Instant since, std::size_t limit) const {
  std::size_t count = 0;
  for (auto it = handoffs_.end(); it != handoffs_.begin() && count < limit; ++count)
    if ((--it)->second.began <= since) break;
  return count;
}

std::string Source::doing(const Term& id) const {
  static constexpr const char* kPhases[] = {"about to be offered to ",
                                            "offered to ",
                                            "offered to ",
                                            "queued for ",
                                            "waiting for its deferred replies before it moves to ",
                                            "being paused for ",
                                            "being stopped for ",
                                            "waiting to start again on ",
                                            "being handed to ",
                                            "waiting to send its state to ",
                                            "sending its state in pieces to ",
                                            "its state is on the way to ",
                                            "forwarding to ",
                                            "being passivated for "};
  const auto found = handoffs_.find(id);
  if (found == handoffs_.end()) return "";
  return kPhases[static_cast<std::size_t>(found->second.phase)] +
         to_text(found->second.plan.target);
}

std::vector<Outcome> Source::take_outcomes() { return std::exchange(outcomes_, {}); }

}  // namespace supervisorring::handoff
