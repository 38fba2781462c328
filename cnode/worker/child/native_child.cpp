#include "worker/child/native_child.h"

#include <algorithm>
#include <iterator>

#include "otp/node/system_message.h"
#include "otp/term/answer.h"
#include "otp/term/extent.h"
#include "otp/util/overloaded.h"
#include "worker/child/open_stream.h"

namespace supervisorring {

namespace {

namespace event = child_event;
namespace action = child_action;

constexpr std::size_t kKeptActions = 4 * kEventsPerTurn;  // room that is kept
constexpr Duration kWarnEvery = std::chrono::seconds(10);

// Returns null unless the action sends a message or a request.
Term* addressee_of(ChildAction& any) {
  if (auto* const send = std::get_if<action::Send>(&any)) return &send->to;
  if (auto* const cast = std::get_if<action::Cast>(&any)) return &cast->to;
  if (auto* const call = std::get_if<action::Call>(&any)) return &call->to;
  return nullptr;
}

// An Actor answers so if none of its handlers takes the request.
bool is_refusal(const Term& reply) {
  return reply.is_tagged("error", 2) && reply[1].is_tagged("bad_request", 2);
}

}  // namespace

void NativeChild::started(ProcessContext& context) {
  ++runtime_.running;
  const auto words = context.make_ref();
  const std::uint64_t stem =
      static_cast<std::uint64_t>(words.reference_words()[2]) << 32 | words.reference_words()[1];
  NativeStart& start = starting_->start;
  strand_ = std::make_shared<ChildStrand>(
      runtime_.home, std::move(start.worker),
      ChildStrand::Identity{context.self(), stem, start.held == NativeHeld::yes, start.is_first,
                            std::move(start.child), start.server.has_value(), is_candidate_});
  if (start.server) rare().server = std::make_unique<ServerFront>(context, *this, *start.server);
  if (const Term name = local_name(strand_->worker());
      start.may_run_early && !has_proxy_ && !name.is_nil())
    rare().stand_in = spawn_stand_in(context, name);
  if (strand_->worker().name.is_tagged("global", 2)) begin_with_global_name(context);
  else strand_->begin();
}

// A caller that does not read its replies must not hold up the others, and neither must a peer hold
// up a handoff. Streams have backpressure of their own.
void NativeChild::set_congested(Congested cause) {
  if (cause == Congested::no) strand_->unblock(Mailbox::congested);
  else if (sends_unasked_ && just_runs()) strand_->mailbox().block(Mailbox::congested);

  const bool was_full = std::exchange(port_is_full_, has_proxy_ && cause == Congested::by_port);
  if (was_full && !port_is_full_) runtime_.home->pool.add_ready(strand_->pid());
}

void NativeChild::ended(ProcessContext& context, const Term& reason) {
  end_stand_in(context);
  if (starting_) answer_start(context, NativeStartFailed{reason});
  if (!strand_) return;
  if (server() && reason.is_atom("shutdown")) server()->shut_down(context);
  if (server() && !is_forwarding()) {
    const auto is_cast = [](const Term& message) { return message.is_tagged("$gen_cast", 2); };
    server()->log_dropped_casts(
        context, handoff() ? std::ranges::count_if(handoff()->waiting(), is_cast) : 0);
  }
  if (server()) server()->set_last_call({});
  --runtime_.running;
  runtime_.heavy.erase(context.self());
  const bool is_released = strand_->is_released();
  if (runtime_.tell_stub) tell_stub_of_end(context, reason, !is_released);
  if (is_released) return;
  const Worker& worker = strand_->worker();
  runtime_.dying.insert_or_assign(
      context.self(),
      StuckChild{context.self(), worker.name, worker.module, reason, context.time().now,
                 strand_->child().supervisor, strand_->child().id});
  strand_->kill();
}

// This takes its turn behind the answer to the start.
void NativeChild::tell_stub_of_end(ProcessContext& context, const Term& reason,
                                   bool code_still_runs) const {
  const Term event = tuple(
      atom("ended"), too_deep_to_share(measure(reason)) ? binary(to_text(reason, 500)) : reason,
      Term::boolean(code_still_runs));
  context.run_in(runtime_.home->janitor, [&runtime = runtime_, pid = context.self(), event](
                                             ProcessContext&) { runtime.tell_stub(pid, event); });
}

// ---- messages -------------------------------------------------------------------------------

// A call is moved to the strand, so that the other thread holds the only reference to it.
void NativeChild::take_message(ProcessContext& context, Term&& message) {
  if (!is_gen_call(message)) return handle_message(context, message);
  if (server() && server()->handle_at_once(context, message)) return;
  if (is_command(runtime_.control, message[2]))
    return handle_command(context, message[1], message[2]);
  deliver(context, std::move(message));
}

void NativeChild::handle_message(ProcessContext& context, const Term& message) {
  if (handle_stream_message(message) || (server() && server()->handle_at_once(context, message)))
    return;
  const bool has_memberships =
      (rare_ && rare_->memberships) || message.is_tagged("$delegate_barrier", 3);
  if (has_memberships && memberships().handle_message(context, message)) return finish_end(context);
  if (is_command(runtime_.control, message)) return handle_command(context, Term(), message);
  if (rare_ && message.is_tuple(2) && !rare_->timer_token.is_nil() &&
      message[0] == rare_->timer_token) {
    const auto timer = static_cast<RequestId>(message[1].to_int64());
    if (rare_->timers.erase(timer) > 0 && !is_forwarding()) strand_->push(event::TimerFired{timer});
    return;
  }
  if (message.is_tagged("EXIT", 3) && !parent_.is_nil() && message[1] == parent_) {
    return strand_->push_urgent(event::Stop{message[2]});
  }
  if (rare_ && message.is_tagged("DOWN", 5) && !rare_->monitors_by_node.empty())
    return handle_down(context, message);
  if (message.is_tagged("system", 3)) return handle_system(context, message);
  deliver(context, Term(message));
}

void NativeChild::deliver(ProcessContext& context, Term&& message) {
  if (handoff()) return handoff()->take(context, std::move(message));
  enqueue(context, std::move(message));
}

void NativeChild::enqueue(ProcessContext& context, Term&& message) {
  if (server() && server()->take(context, message)) return;
  if (!strand_->offer(message)) refuse(context, message);
}

void NativeChild::refuse(ProcessContext& context, const Term& message) {
  ++rare().dropped;
  if (is_gen_call(message))
    context.fail_call(message[1], tuple(atom("mailbox_full"), context.self()));
  const Instant now = context.time().now;
  if (message.is_tagged("$gen_cast", 2)) runtime_.cast_dropped(strand_->child(), now);
  if (now < rare_->next_full_warning) return;
  rare_->next_full_warning = now + kWarnEvery;
  context.log(LogLevel::warning, describe() + ": mailbox full, " + std::to_string(rare_->dropped) +
                                     " messages dropped so far");
}

void NativeChild::handle_down(ProcessContext& context, const Term& message) {
  const auto known = rare_->monitors_by_node.find(message[1]);
  if (known == rare_->monitors_by_node.end()) return deliver(context, Term(message));
  const Term reference = known->second;
  rare_->monitors.erase(reference);
  rare_->monitors_by_node.erase(known);
  deliver(context, tuple(message[0], reference, message[2], message[3], message[4]));
}

// ---- sys and process_info -------------------------------------------------------------------

void NativeChild::handle_system(ProcessContext& context, const Term& message) {
  const Term &from = message[1], &request = message[2];
  if (request.is_tagged("terminate", 2)) return handle_sys_terminate(context, from, request[1]);
  if (!from.is_tuple(2) || !from[0].is_pid()) return;
  const bool is_suspended = strand_->mailbox().is_blocked(kSuspension);
  if (request.is_atom("resume")) {
    strand_->unblock(kSuspension);
    return context.reply(from, atom("ok"));
  }
  // A release upgrade changes no C++ code, so the state stays as it is.
  if (request.is_tagged("change_code", 4) && is_suspended) return context.reply(from, atom("ok"));
  // A handoff would pass the request on to an instance that may be of another language.
  if (request.is_tagged("replace_state", 2) && server() && just_runs() && !is_suspended)
    return deliver(context, Term(message));
  if (request.is_atom("suspend")) {
    if (!handoff()) strand_->mailbox().block(Mailbox::suspend_asked);
    else resume_proxy(context, [] {});
  } else if (!request.is_atom("get_state") && !request.is_atom("get_status")) {
    return answer_system_message(context, *this, message);
  }
  if (is_suspended) strand_->push_urgent(event::Message{message});
  else if (is_in(ChildHandoff::Phase::paused)) enqueue(context, Term(message));
  else deliver(context, Term(message));
}

// gen_server:stop/1 comes as sys:terminate/2. A running child first handles the earlier messages.
void NativeChild::handle_sys_terminate(ProcessContext& context, const Term& from,
                                       const Term& reason) {
  context.reply(from, atom("ok"));
  if (!just_runs()) return strand_->push_urgent(event::Stop{reason});
  strand_->streams().cancel();
  if (strand_->mailbox().is_blocked(kSuspension)) return strand_->push_urgent(event::Abort{reason});
  if (server()) strand_->push(event::StopWhenSaved{reason});
  else strand_->push(event::Abort{reason});
}

// A suspended proxy holds messages, which a handoff has to take along. It passes the first request
// on ahead of them and the second one behind them, so `then` runs when all have arrived.
void NativeChild::resume_proxy(ProcessContext& context, const SharedFunction<void()>& then) const {
  if (!has_proxy_) return then();
  const auto resume = [](ProcessContext& own, CallContinuation resumed) {
    own.erpc(own.node_name(), atom("sys"), atom("resume"), {own.self()}, kForwardLimit,
             std::move(resumed));
  };
  resume(context, [resume, then](ProcessContext& own, const CallResult&) {
    resume(own, [then](ProcessContext&, const CallResult&) { then(); });
  });
}

void NativeChild::perform(ProcessContext& context, const action::ShowState& show) {
  if (!show.as_status) return answer_state(context, show.from, show.state);
  answer_status(context, show.from,
                {"Status for C++ worker " + strand_->class_name(), dictionary(), parent_,
                 show.state, Suspended{strand_->mailbox().is_blocked(Mailbox::suspended)}});
}

std::size_t NativeChild::message_queue_len() const {
  const std::size_t held = handoff() ? handoff()->waiting().size() : 0;
  return held + (strand_ ? strand_->mailbox().length() : 0);
}

std::optional<Term> NativeChild::messages() const {
  auto waiting = strand_ ? strand_->waiting_messages() : std::vector<Term>();
  if (!waiting) return std::nullopt;
  if (handoff()) std::ranges::copy(handoff()->waiting(), std::back_inserter(*waiting));
  return Term::list(*std::move(waiting));
}

Term NativeChild::dictionary() const {
  if (!strand_) return {};
  return list(
      {tuple(atom("$initial_call"), tuple(strand_->worker().module, atom("init"), integer(1))),
       tuple(atom("$ancestors"), parent_.is_pid() ? list({parent_}) : Term())});
}

// ---- commands -------------------------------------------------------------------------------

void NativeChild::handle_command(ProcessContext& context, const Term& from, const Term& command) {
  const auto number_at = [&](std::size_t i) { return std::size_t(command[i].to_int64()); };
  switch (command_in(command)) {
    case NativeCommand::stop: return strand_->push_urgent(event::Stop{command[2]});
    case NativeCommand::wait: return;
    case NativeCommand::release: return release(from, command);
    case NativeCommand::await_load:
      if (rare().loader) rare_->loader = from;
      else context.reply(from, atom("true"));
      return;
    case NativeCommand::write_piece:
      rare().pieces.add(number_at(2), number_at(3), command[4].bytes());
      return context.reply(from, Term());
    case NativeCommand::conflict: return merge(context, from, command[2]);
    case NativeCommand::expect_transfer: transfer_ = Transfer::expected; return;
    case NativeCommand::free_name: return free_name(context, from);
    case NativeCommand::pause: return pause(context, from, std::chrono::milliseconds(number_at(2)));
    case NativeCommand::resume: return resume(context);
    case NativeCommand::by_way_in:
      if (!is_in(ChildHandoff::Phase::paused)) return deliver(context, Term(command[2]));
      if (command[2].is_tagged("system", 3)) return handle_system(context, command[2]);
      return enqueue(context, Term(command[2]));
    default:
      if (handoff()) handoff()->handle_command(context, from, command);
      else if (!from.is_nil()) context.fail_call(from, atom("busy"));
  }
}

void NativeChild::merge(ProcessContext& context, const Term& from, const Term& state) {
  if (!is_in(ChildHandoff::Phase::paused) && !is_in(ChildHandoff::Phase::frozen))
    return context.fail_call(from, atom("busy"));
  handoff()->unseal();
  rare_->loader = from;
  strand_->push_urgent(state.is_atom(kInPieces)
                           ? event::Conflict{Term(), std::exchange(rare_->pieces, {})}
                           : event::Conflict{state[0]});
}

void NativeChild::answer_loader(ProcessContext& context, const Term& value) {
  if (const auto loader = std::exchange(rare().loader, std::nullopt)) context.reply(*loader, value);
}

void NativeChild::release(const Term& from, const Term& request) {
  using Kind = event::Release::Kind;
  rare().loader = from;
  event::Release release{.kind = static_cast<Kind>(request[3].to_int64()), .example = request[4]};
  if (request[2].is_tuple(1)) release.state = request[2][0];
  if (request[2].is_atom(kInPieces)) release.pieces = std::exchange(rare_->pieces, {});

  const bool was_tentative = transfer_ == Transfer::tentative;
  if (transfer_ == Transfer::awaited || was_tentative) {
    if (release.kind == Kind::tentative) transfer_ = Transfer::tentative;
    if (release.kind == Kind::final) transfer_ = Transfer::committed;
  }

  // The commit must not overtake a cast of migrate, which the class may refuse.
  if (was_tentative && request[2].is_nil() && !server()) strand_->push(std::move(release));
  else strand_->push_urgent(std::move(release));
}

// ---- what the strand wants done -------------------------------------------------------------

void NativeChild::worker_ready(ProcessContext& context) {
  std::vector<ChildAction> actions = strand_->mailbox().take_actions(
      starting_ ? std::vector<ChildAction>() : std::exchange(runtime_.actions, {}));
  if (rare_ && !rare_->unperformed.empty()) {
    std::ranges::move(actions, std::back_inserter(rare_->unperformed));
    actions = std::exchange(rare_->unperformed, {});
  }
  for (ChildAction& action : actions) {
    // The port copies what it is given, so a whole burst would hold up the node's thread.
    if (port_is_full_) {
      rare().unperformed.push_back(std::move(action));
      continue;
    }
    // An alias belongs to somebody who has asked for the message.
    const Term* const to = addressee_of(action);
    sends_unasked_ =
        to != nullptr && !to->is_reference() && !std::holds_alternative<action::Call>(action);
    dispatch(context, action);
  }
  sends_unasked_ = false;
  actions.clear();
  if (actions.capacity() <= kKeptActions && actions.capacity() >= runtime_.actions.capacity())
    runtime_.actions = std::move(actions);
}

void NativeChild::dispatch(ProcessContext& context, ChildAction& any) {
  if (const Term* const to = addressee_of(any); to != nullptr && to->is_tagged("global", 2))
    return send_to_global(context, std::move(any));
  const Overloaded cases{
      [&](const action::Send& a) { context.send(a.to, a.message); },
      [&](const action::Cast& a) { context.cast(a.to, a.message); },
      [&](const action::Call& a) {
        context.call(a.to, a.message, {a.timeout}, answering(a.request));
      },
      [&](const action::CastChild& a) { emit(context, a); },
      [&](const action::Publish& a) { emit(context, a); },
      [&](const action::Unlink& a) { context.unlink(a.pid); },
      [&](const action::SendExit& a) { context.exit_signal(a.pid, a.reason); },
      [&](const action::Log& a) { context.log(a.level, describe() + ": " + a.text); },
      [&](const action::LeaveAll&) {
        memberships().leave_all_but(context, strand_->worker().name);
      },
      [&](const action::SlowSetup&) {
        if (runtime_.tell_stub) runtime_.tell_stub(context.self(), atom("heavy"));
        else runtime_.heavy.insert(context.self());
      },
      [&](const action::Previewed& a) { context.reply(a.from, previewed_state(a.state)); },
      [&](const action::ServerFrozen& a) { server()->frozen(context, a); },
      [&](const action::ServerReport& a) { server()->take_report(context, a); },
      [&](const action::ReadRows& a) { server()->read_rows(context, a); },
      [&](const auto& other) { perform(context, other); }};
  std::visit(cases, any);
}

// Few migrate functions look at their replies, so a refusal has to fail the call.
void NativeChild::perform(ProcessContext& context, const action::Reply& reply) {
  const bool is_to_migrate = transfer_ != Transfer::none || is_in(ChildHandoff::Phase::paused);
  if (is_to_migrate && is_refusal(reply.value)) context.fail_call(reply.from, reply.value[1]);
  else context.reply(reply.from, reply.value);
  if (rare_ && rare_->deferred.erase(reply.from) > 0) check_drained(context);
}

// Callers by name reach a candidate only when it has its state.
void NativeChild::perform(ProcessContext& context, const action::StateTaken& taken) {
  const Term answer = Term::boolean(taken.is_used);
  if (transfer_ != Transfer::committed) return answer_loader(context, answer);
  transfer_ = Transfer::none;
  const Term name = local_name(strand_->worker());
  if (name.is_nil()) return answer_loader(context, answer);

  // The name is free once the signal has been delivered.
  end_stand_in(context);
  context.run_in(context.self(), [this, name, answer](ProcessContext& own) {
    if (own.register_name(name)) answer_loader(own, answer);
    else own.exit(tuple(atom("already_started"), own.whereis(name).value_or(name)));
  });
}

void NativeChild::end_stand_in(ProcessContext& context) {
  if (rare_) context.exit_signal(std::exchange(rare_->stand_in, Term()), atom("noproc"));
}

// A link that breaks is to cost a server its object, and not this process with its queue. So a
// server's process traps exits in any case, and its front goes by what the object has asked for.
void NativeChild::perform(ProcessContext& context, const action::Link& link) {
  if (server()) context.trap_exit(TrapExit::yes);
  context.link(link.pid);
}

void NativeChild::perform(ProcessContext& context, const action::TrapExits& wanted) {
  context.trap_exit(TrapExit{wanted.traps || server() != nullptr});
  if (server()) server()->set_worker_traps_exits(wanted.traps);
}

CallContinuation NativeChild::answering(RequestId request) {
  return [this, request](ProcessContext&, CallResult result) {
    // The code that has asked has ended with the handoff.
    if (is_forwarding()) return;
    strand_->push(event::answer(request, result.ok, std::move(result.value)));
  };
}

void NativeChild::emit(ProcessContext& context, Outlet::Item item) {
  const auto emptied = [this](ProcessContext& own) {
    strand_->unblock(Mailbox::emitting);
    check_drained(own);
    finish_end(own);
  };
  if (!rare().outlet)
    rare_->outlet = std::make_unique<Outlet>(runtime_.beams, strand_->child(), emptied);
  rare_->outlet->add(context, std::move(item));
  if (rare_->outlet->is_full()) strand_->mailbox().block(Mailbox::emitting);
}

void NativeChild::perform(ProcessContext& context, const action::Erpc& erpc) {
  if (is_emitting()) emit(context, [this, erpc](ProcessContext& own) { begin_erpc(own, erpc); });
  else begin_erpc(context, erpc);
}

void NativeChild::begin_erpc(ProcessContext& context, const action::Erpc& erpc) {
  CallContinuation then = answering(erpc.request);
  const Term node = erpc.node.is_atom(GenServer::kAnyBeam) ? any_beam() : erpc.node;
  if (node.is_nil()) return then(context, {false, tuple(atom("erpc"), atom("no_beam"))});
  const auto arguments = erpc.mfa[2].elements();
  context.erpc(node, erpc.mfa[0], erpc.mfa[1], {arguments.begin(), arguments.end()}, erpc.timeout,
               std::move(then));
}

void NativeChild::perform(ProcessContext& context, const action::StartTimer& start) {
  if (rare().timer_token.is_nil()) rare().timer_token = context.make_ref();
  const Term message = tuple(rare().timer_token, integer(static_cast<std::int64_t>(start.timer)));
  rare().timers.insert_or_assign(start.timer,
                                 context.send_after(start.delay, context.self(), message));
}

void NativeChild::perform(ProcessContext& context, const action::CancelTimer& cancel) {
  if (const auto timer = rare().timers.extract(cancel.timer)) context.cancel_timer(timer.mapped());
}

void NativeChild::perform(ProcessContext& context, const action::Monitor& monitor) {
  const Term of_node = context.monitor(monitor.target);
  rare().monitors.insert_or_assign(monitor.reference, of_node);
  rare().monitors_by_node.insert_or_assign(of_node, monitor.reference);
}

void NativeChild::perform(ProcessContext& context, const action::Demonitor& demonitor) {
  const auto known = rare().monitors.extract(demonitor.reference);
  if (known.empty()) return;
  context.demonitor(known.mapped());
  rare().monitors_by_node.erase(known.mapped());
}

void NativeChild::perform(ProcessContext& context, const action::KeepFile& file) {
  const std::string name(file.name.bytes());
  if (file.content.bytes().empty()) context.remove_file(name);
  else context.persist(name, Bytes(file.content.bytes()));
}

// An instance has one epoch, so the requests that arrive during its claim share that claim.
void NativeChild::perform(ProcessContext& context, const action::ClaimEpoch& claim) {
  if (rare().number > 0) return answering(claim.request)(context, {true, integer(rare().number)});
  rare().epoch_requests.push_back(claim.request);
  if (rare().epoch_requests.size() > 1) return;

  const auto answer = [this](ProcessContext& own, const Term& result) {
    const bool has_epoch = result.is_tagged("ok", 2);
    if (has_epoch) rare().number = result[1].to_int64();
    for (const RequestId request : std::exchange(rare().epoch_requests, {}))
      answering(request)(own, {has_epoch, result[1]});
  };
  runtime_.claim_epoch(context, strand_->child().supervisor, answer_as_term(answer));
}

void NativeChild::perform(ProcessContext& context, const action::Checkpoint& checkpoint) {
  ++rare().open_checkpoints;
  const auto done = [this, replies = checkpoint.replies, request = checkpoint.request](
                        ProcessContext& own, const Term& result) {
    const bool saved = result.is_atom("ok");
    const Term reason = saved ? Term() : tuple(atom("no_checkpoint"), result[1]);
    for (const action::Reply& reply : replies) {
      if (saved) own.reply(reply.from, reply.value);
      else own.fail_call(reply.from, reason);
      rare_->deferred.erase(reply.from);
    }
    if (request != RequestId::none) answering(request)(own, {saved, reason});
    // Nobody else hears of this failure.
    else if (!saved && replies.empty())
      own.log(LogLevel::warning,
              describe() + ": its state was not saved: " + to_text(result[1], 200));
    --rare_->open_checkpoints;
    check_drained(own);
    finish_end(own);
  };
  runtime_.checkpoint(context, strand_->child().supervisor, checkpoint.state, answer_as_term(done));
}

void NativeChild::perform(ProcessContext& context, const action::InitDone& init) {
  began_ = init.result == action::InitDone::Result::ok;
  // The parent learns of a failed start from the answer, and must not get an exit signal too.
  if (!began_ && !parent_.is_nil()) context.unlink(parent_);
  if (began_) answer_start(context, NativeStarted{context.self(), init.awaits_state});
  else if (init.result == action::InitDone::Result::ignore) answer_start(context, NativeIgnored{});
  else answer_start(context, NativeStartFailed{init.reason});
}

void NativeChild::perform(ProcessContext& context, const action::End& end) {
  rare().end_reason = end.reason;
  // The strand of a server on demand logs its crashes, with the request. A failed start is reported
  // by its supervisor, which does not know the type of an exception.
  const bool is_news = server() ? began_ && end.reason.is_tagged("bad_state", 2)
                                : began_ || end.reason.is_tagged("cpp_exception", 2);
  if (is_news && is_abnormal_stop(end.reason))
    context.log(LogLevel::error, describe() + " ended: " + end.text);
  finish_end(context);
}

void NativeChild::answer_start(ProcessContext& context, NativeStartResult result) {
  const auto starting = std::move(starting_);
  context.run_in(starting->asker, [then = std::move(starting->then), result = std::move(result)](
                                      ProcessContext& asker) { then(asker, result); });
}

void NativeChild::finish_end(ProcessContext& context) {
  if (!rare_ || !rare_->end_reason || starting_ || is_emitting()) return;
  const bool has_work = rare_->open_checkpoints > 0 || !rare_->to_global.empty() ||
                        (rare_->memberships && rare_->memberships->is_passing());
  if (handoff() && !handoff()->may_end(context, has_work)) return;
  context.exit(is_forwarding() ? reason_after_forwarding(context) : *rare_->end_reason);
}

// ---- open calls ------------------------------------------------------------------------------

void NativeChild::perform(ProcessContext& context, const action::Defer& call) {
  auto& deferred = rare().deferred;
  if (deferred.size() >= kMaxDeferredCalls) {
    deferred.erase(deferred.begin());
    rare_->lost_track = true;
  }
  const Duration longest = server() ? kDeferredGrace : kDeferredCallIsOpen;
  const Duration patience = call.is_passed_on ? Duration::zero() : longest;
  deferred.try_emplace(call.from, context.time().now + patience);
}

bool NativeChild::has_open_calls(Instant now) const {
  return rare_->open_checkpoints > 0 || !rare_->stream_monitors.empty() || is_emitting() ||
         (server() && !server()->is_settled()) ||
         std::ranges::any_of(rare_->deferred,
                             [now](const auto& call) { return call.second > now; });
}

// ---- handoffs --------------------------------------------------------------------------------

void NativeChild::pause(ProcessContext& context, const Term& from, Duration patience) {
  if (!just_runs()) return context.fail_call(from, atom("busy"));
  const ChildHandoff::Parts parts{
      *this, *strand_, rare().last_step, runtime_.control, server() != nullptr, has_proxy_};
  rare_->handoff = ChildHandoff::begin(context, parts, from, patience);
  if (!handoff()) return context.fail_call(from, atom("system_limit"));

  const bool was_suspended = strand_->mailbox().is_blocked(kSuspension);
  strand_->unblock(kSuspension | Mailbox::congested);
  if (!was_suspended) return handoff()->flush();
  resume_proxy(context, [this, way_in = handoff()->way_in()] {
    if (handoff() && handoff()->way_in() == way_in) handoff()->flush();
  });
}

void NativeChild::resume(ProcessContext& context) {
  if (transfer_ == Transfer::expected) transfer_ = Transfer::none;
  if (!handoff() || !handoff()->may_resume()) return;
  rare_->pieces = {};
  std::exchange(rare_->handoff, nullptr)->resume(context);
}

void NativeChild::perform(ProcessContext& context, const action::Flushed& flushed) {
  if (!handoff()) return;
  const bool is_idle =
      flushed.is_idle_server && !server()->is_deleted() && !has_open_calls(context.time().now);
  handoff()->flushed(context, flushed.step, is_idle);
}

void NativeChild::check_drained(ProcessContext& context) {
  if (handoff()) handoff()->check_drained(context);
}

void NativeChild::perform(ProcessContext& context, const action::StateTooLarge& refusal) {
  if (handoff()) handoff()->not_frozen(context, refusal);
}

void NativeChild::perform(ProcessContext& context, const action::Frozen& frozen) {
  if (handoff()) handoff()->frozen(context, frozen);
}

void NativeChild::pass_names_to(ProcessContext& context, const Term& successor) {
  if (rare_->memberships) rare_->memberships->pass_to(context, successor);
}

void NativeChild::free_name(ProcessContext& context, const Term& from) {
  if (!context.unregister_name() || !has_proxy_) return context.reply(from, atom("true"));
  context.erpc(context.node_name(), atom("erlang"), atom("unregister"), {strand_->worker().name},
               kForwardLimit,
               [from](ProcessContext& own, const CallResult& result) { own.answer(from, result); });
}

// Callers repeat a call that ends with {shutdown, {moved, _}}. So a call that this instance has
// taken and not answered has to end with another reason.
Term NativeChild::reason_after_forwarding(ProcessContext& context) {
  for (const auto& [from, open_until] : rare_->deferred) {
    context.fail_call(from, atom("shutdown"));
    // A caller without an alias learns only the exit reason.
    if (from.is_tuple(2) && from[1].is_reference()) rare_->lost_track = true;
  }
  if (handoff()->has_open_forwards() || rare_->open_checkpoints > 0 || rare_->lost_track)
    return *rare_->end_reason;
  return tuple(atom("shutdown"), tuple(atom("moved"), handoff()->successor()));
}

// ---- names -----------------------------------------------------------------------------------

Memberships& NativeChild::memberships() {
  if (!rare().memberships)
    rare_->memberships =
        std::make_unique<Memberships>(runtime_.beams, strand_->child(), is_candidate_);
  return *rare_->memberships;
}

// As in OTP, the name is taken before init() runs.
void NativeChild::begin_with_global_name(ProcessContext& context) {
  memberships().join(
      context, strand_->worker().name, [this](ProcessContext& own, const CallResult& result) {
        if (result.ok) return strand_->begin();
        if (!starting_) return own.exit(result.value);
        perform(own, action::InitDone{action::InitDone::Result::error, result.value});
        own.exit(atom("normal"));
      });
}

void NativeChild::perform(ProcessContext& context, const action::Join& join) {
  if (!is_forwarding()) memberships().join(context, join.membership, answering(join.request));
}

void NativeChild::perform(ProcessContext& context, const action::Leave& leave) {
  if (!is_forwarding()) memberships().leave(context, leave.membership);
}

Term NativeChild::any_beam() const {
  const std::vector<Term> beams = runtime_.beams(strand_->child().id);
  return beams.empty() ? Term() : beams.front();
}

// The names are looked up one after the other, so that the messages keep their order.
void NativeChild::send_to_global(ProcessContext& context, ChildAction&& action) {
  rare().to_global.push_back(std::move(action));
  if (rare_->to_global.size() == 1) look_up_global(context);
}

void NativeChild::look_up_global(ProcessContext& context) {
  const auto found = [this](ProcessContext& own, const CallResult& result) {
    ChildAction action = std::move(rare_->to_global.front());
    rare_->to_global.pop_front();
    *addressee_of(action) = result.value;
    if (result.ok && result.value.is_pid()) dispatch(own, action);
    else if (const auto* const call = std::get_if<action::Call>(&action))
      answering(call->request)(own, {false, result.ok ? atom("noproc") : result.value});
    if (rare_->to_global.empty()) finish_end(own);
    else look_up_global(own);
  };
  const Term beam = any_beam();
  if (beam.is_nil())
    return context.run_in(context.self(), [found](ProcessContext& own) {
      found(own, {false, atom("no_beam")});
    });
  context.erpc(beam, atom("global"), atom("whereis_name"),
               {(*addressee_of(rare_->to_global.front()))[1]}, CallOptions{}.timeout, found);
}

// ---- streams ---------------------------------------------------------------------------------

void NativeChild::perform(ProcessContext& context, const action::BeginStream& stream) {
  const Term monitor = context.monitor(stream.consumer);
  rare().stream_monitors.emplace(stream.alias, monitor);
  rare_->streams_by_monitor.emplace(monitor, stream.alias);
  context.send(stream.alias, tuple(stream.alias, tuple(atom("open"), context.self())));
}

void NativeChild::perform(ProcessContext& context, const action::EndStream& stream) {
  const Term& alias = stream.alias;
  if (stream.last_event) context.send(alias, tuple(alias, *stream.last_event));
  strand_->streams().forget(alias);
  const auto monitor = rare().stream_monitors.extract(alias);
  if (monitor.empty()) return;
  context.demonitor(monitor.mapped());
  rare_->streams_by_monitor.erase(monitor.mapped());
  check_drained(context);
}

// These bypass the mailbox, since a callback may be waiting for them.
bool NativeChild::handle_stream_message(const Term& message) {
  if (message.is_tagged("$stream_credit", 3)) {
    if (const auto stream = strand_->streams().find(message[1]))
      stream->add_credit(message[2].as_int64().value_or(0));
    return true;
  }
  if (!rare_ || !message.is_tagged("DOWN", 5)) return false;
  const auto alias = rare_->streams_by_monitor.find(message[1]);
  if (alias == rare_->streams_by_monitor.end()) return false;
  if (const auto stream = strand_->streams().find(alias->second)) stream->end(std::nullopt);
  return true;
}

}  // namespace supervisorring
