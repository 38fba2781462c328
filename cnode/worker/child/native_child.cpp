#include "worker/child/native_child.h"

#include <algorithm>
#include <iterator>

#include "otp/node/ambiguous_exits.h"
#include "otp/node/system_message.h"

namespace supervisorring {
namespace {

using Event = ChildEvent::Kind;
using Action = ChildAction::Kind;

constexpr std::size_t kKeptActions = 4 * kEventsPerTurn;  // room that is kept
constexpr Duration kWarnEvery = std::chrono::seconds(10);

bool is_call(const Term& message) {
  return message.is_tagged("$gen_call", 3) && message[1].is_tuple(2) && message[1][0].is_pid();
}

bool is_quiet(const Term& reason) {
  return reason.is_atom("normal") || reason.is_atom("shutdown") || reason.is_tagged("shutdown", 2);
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
  if (strand_->worker().name.is_tagged("global", 2)) begin_with_global_name(context);
  else strand_->begin();
}

// A caller that does not read its replies must not hold up the others, and neither must a peer hold
// up a handoff. Streams have backpressure of their own.
void NativeChild::set_congested(bool congested) {
  if (congested && sends_unasked_ && phase_ == Phase::running)
    strand_->block(ChildStrand::congested);
  if (congested) return void(port_is_full_ = has_proxy_);
  strand_->unblock(ChildStrand::congested);
  if (std::exchange(port_is_full_, false)) runtime_.home->pool.add_ready(strand_->pid());
}

void NativeChild::ended(ProcessContext& context, const Term& reason) {
  if (starting_) answer_start(context, NativeStartFailed{reason});
  if (!strand_) return;
  --runtime_.running;
  if (strand_->is_released()) return;
  const Worker& worker = strand_->worker();
  runtime_.dying.insert_or_assign(
      context.self(),
      StuckChild{context.self(), worker.name, worker.module, reason, context.time().now,
                 strand_->child().supervisor, strand_->child().id});
  strand_->kill();
}

// ---- messages -------------------------------------------------------------------------------

// A call is moved to the strand, so that the other thread holds the only reference to it.
void NativeChild::take_message(ProcessContext& context, Term&& message) {
  if (!is_call(message)) return handle_message(context, message);
  if (server() && server()->handle_at_once(context, message)) return;
  const Term& request = message[2];
  if (request.is_tuple() && request.size() >= 2 && request[0] == runtime_.control) {
    return handle_control(context, message[1], request);
  }
  deliver(context, std::move(message));
}

void NativeChild::handle_message(ProcessContext& context, const Term& message) {
  if (handle_stream_message(message) || (server() && server()->handle_at_once(context, message)))
    return;
  const bool has_memberships =
      (rare_ && rare_->memberships) || message.is_tagged("$delegate_barrier", 3);
  if (has_memberships && memberships().handle_message(context, message)) return finish_end(context);
  if (message.is_tuple(2) && message[0] == runtime_.control) {
    if (message[1].is_atom("resume")) return resume(context);
    if (message[1].is_atom("unseal")) return unseal();
    rare().forward_limit_reached = true;
    return finish_end(context);
  }
  if (message.is_tuple(3) && message[0] == runtime_.control)
    return handle_hand_message(context, message);
  if (rare_ && message.is_tuple(2) && !rare_->timer_token.is_nil() &&
      message[0] == rare_->timer_token) {
    const auto number = static_cast<std::uint64_t>(message[1].to_int64());
    if (rare_->timers.erase(number) > 0 && phase_ != Phase::forwarding)
      strand_->push({Event::timer_fired, 0, number, {}});
    return;
  }
  if (message.is_tagged("EXIT", 3) && !parent_.is_nil() && message[1] == parent_) {
    return strand_->push_urgent({Event::stop, 0, 0, message[2]});
  }
  if (rare_ && message.is_tagged("DOWN", 5) && !rare_->monitors_by_node.empty())
    return handle_down(context, message);
  if (message.is_tagged("system", 3)) return handle_system(context, message);
  deliver(context, Term(message));
}

void NativeChild::deliver(ProcessContext& context, Term&& message) {
  if (phase_ == Phase::forwarding) return forward(context, message);
  if (rare_ && rare_->handing) return keep_waiting(context, std::move(message));
  enqueue(context, std::move(message));
}

void NativeChild::enqueue(ProcessContext& context, Term&& message) {
  if (server() && server()->take(context, message)) return;
  ChildEvent event{Event::message, 0, 0, std::move(message)};
  // push() takes it only where there is room. NOLINTNEXTLINE(bugprone-use-after-move)
  if (!strand_->push(std::move(event))) refuse(context, event.term);
}

void NativeChild::refuse(ProcessContext& context, const Term& message) {
  ++rare().dropped;
  if (is_call(message)) context.fail_call(message[1], tuple(atom("mailbox_full"), context.self()));
  const Instant now = context.time().now;
  if (now < rare_->next_full_warning) return;
  rare_->next_full_warning = now + kWarnEvery;
  context.log(LogLevel::warning, describe() + ": mailbox full, " + std::to_string(rare_->dropped) +
                                     " messages dropped so far");
}

void NativeChild::forward(ProcessContext& context, const Term& message) {
  if (!is_call(message)) return context.send(rare().new_pid, message);
  ++rare().open_forwards;
  const auto answer = [this, from = message[1]](ProcessContext& own, const CallResult& result) {
    own.answer(from, result);
    --rare_->open_forwards;
    finish_end(own);
  };
  const auto called = [this, answer](ProcessContext& own, const CallResult& result) {
    if (result.ok || !reads_as_undelivered(result.value)) return answer(own, result);
    // The caller would ask about this instance, but the call may have ended the successor.
    own.erpc(rare_->new_pid.node(), atom("supervisorring"), atom("may_repeat"),
             {strand_->child().supervisor, rare_->new_pid}, kForwardLimit,
             [answer, result](ProcessContext& in, const CallResult& verdict) {
               const bool may_have_run = verdict.ok && !verdict.value.is_atom("true");
               answer(in, may_have_run ? CallResult{false, atom("shutdown")} : result);
             });
  };
  context.call(rare_->new_pid, message[2], {kForwardLimit}, called);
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
  const bool is_suspended = strand_->is_blocked(kSuspension);
  if (request.is_atom("resume")) {
    strand_->unblock(kSuspension);
    return context.reply(from, atom("ok"));
  }
  // A release upgrade changes no C++ code, so the state stays as it is.
  if (request.is_tagged("change_code", 4) && is_suspended) return context.reply(from, atom("ok"));
  if (request.is_atom("suspend")) {
    if (phase_ <= Phase::running) strand_->block(ChildStrand::suspend_asked);
    else resume_proxy(context);
  } else if (!request.is_atom("get_state") && !request.is_atom("get_status")) {
    return answer_system_message(context, *this, message);
  }
  if (is_suspended) strand_->push_urgent({Event::message, 0, 0, message});
  else if (phase_ == Phase::paused) enqueue(context, Term(message));
  else deliver(context, Term(message));
}

// gen_server:stop/1 comes as sys:terminate/2. A running child first handles the earlier messages.
void NativeChild::handle_sys_terminate(ProcessContext& context, const Term& from,
                                       const Term& reason) {
  context.reply(from, atom("ok"));
  if (phase_ != Phase::running) return strand_->push_urgent({Event::stop, 0, 0, reason});
  strand_->cancel_streams();
  if (strand_->is_blocked(kSuspension)) return strand_->push_urgent({Event::abort, 0, 0, reason});
  strand_->push({server() ? Event::stop_when_saved : Event::abort, 0, 0, reason});
}

// A suspended proxy holds messages, which a handoff has to take along.
void NativeChild::resume_proxy(ProcessContext& context) const {
  if (has_proxy_)
    context.erpc(context.node_name(), atom("sys"), atom("resume"), {context.self()}, kForwardLimit,
                 [](ProcessContext&, const CallResult&) {});
}

void NativeChild::perform_show_state(ProcessContext& context, const ChildAction& action) {
  if (action.number == 0) return answer_state(context, action.to, action.term);
  answer_status(context, action.to,
                {"Status for C++ worker " + strand_->class_name(), dictionary(), parent_,
                 action.term, Suspended{strand_->is_blocked(ChildStrand::suspended)}});
}

std::size_t NativeChild::message_queue_len() const {
  const std::size_t held = rare_ && rare_->handing ? rare_->handing->waiting.size() : 0;
  return held + (strand_ ? strand_->queue_length() : 0);
}

std::optional<Term> NativeChild::messages() const {
  auto waiting = strand_ ? strand_->waiting_messages() : std::vector<Term>();
  if (!waiting) return std::nullopt;
  if (rare_ && rare_->handing)
    std::ranges::copy(rare_->handing->waiting, std::back_inserter(*waiting));
  return Term::list(*std::move(waiting));
}

Term NativeChild::dictionary() const {
  if (!strand_) return {};
  return list(
      {tuple(atom("$initial_call"), tuple(strand_->worker().module, atom("init"), integer(1))),
       tuple(atom("$ancestors"), parent_.is_pid() ? list({parent_}) : Term())});
}

// ---- control --------------------------------------------------------------------------------

// `stop` and `wait` are answered by the end of the process.
void NativeChild::handle_control(ProcessContext& context, const Term& from, const Term& request) {
  const std::string_view what = request[1].atom_name();
  if (what == "stop") return strand_->push_urgent({Event::stop, 0, 0, request[2]});
  if (what == "is_idle") return context.reply(from, Term::boolean(is_idle()));
  if (what == "pause") return handle_control_pause(context, from, request[2]);
  if (what == "halt") return handle_control_halt(context, from);
  if (what == "forward") return handle_control_forward(context, from, request[2]);
  if (what == "release") {
    rare().asker = from;
    return strand_->push_urgent(
        {Event::release, 0, 0, server() ? server()->load(request[2]) : request[2]});
  }
  if (what != "seal" && what != "conflict") return;
  if (phase_ != Phase::paused && phase_ != Phase::frozen)
    return context.fail_call(from, atom("busy"));
  if (what == "seal") return freeze(from, request[2].is_atom("true"));
  unseal();
  rare().asker = from;
  strand_->push_urgent({Event::conflict, 0, 0, request[2]});
}

// ---- what the strand wants done -------------------------------------------------------------

void NativeChild::worker_ready(ProcessContext& context) {
  std::vector<ChildAction> actions = strand_->take_actions(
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
    sends_unasked_ =
        (action.kind == Action::send || action.kind == Action::cast) && !action.to.is_reference();
    perform(context, action);
  }
  sends_unasked_ = false;
  actions.clear();
  if (actions.capacity() <= kKeptActions && actions.capacity() >= runtime_.actions.capacity())
    runtime_.actions = std::move(actions);
}

void NativeChild::perform(ProcessContext& context, ChildAction& action) {
  if (action.to.is_tagged("global", 2) &&
      (action.kind == Action::send || action.kind == Action::cast || action.kind == Action::call))
    return send_to_global(context, std::move(action));
  if (server() && server()->perform(context, action)) return;
  switch (action.kind) {
    case Action::server_report: return;
    case Action::open_stream:
    case Action::end_stream: return perform_stream(context, action);
    case Action::join:
    case Action::leave: return perform_membership(context, action);
    case Action::send: return context.send(action.to, action.term);
    case Action::reply:
    case Action::fail_call:
      if (action.kind == Action::reply) context.reply(action.to, action.term);
      else context.fail_call(action.to, action.term);
      if (rare_ && rare_->deferred.erase(action.to) > 0) check_drained(context);
      return;
    case Action::deferred: return note_deferred(context, action);
    case Action::flushed: return flushed(context, action);
    case Action::cast: return context.send(action.to, tuple(atom("$gen_cast"), action.term));
    case Action::call:
    case Action::erpc: return perform_request(context, action);
    case Action::start_timer:
    case Action::cancel_timer: return perform_timer(context, action);
    case Action::monitor:
    case Action::demonitor: return perform_monitor(context, action);
    case Action::link: return context.link(action.to);
    case Action::unlink: return context.unlink(action.to);
    case Action::trap_exit: return context.trap_exit(action.number ? TrapExit::yes : TrapExit::no);
    case Action::exit_signal: return context.exit_signal(action.to, action.term);
    case Action::keep_file: return perform_keep_file(context, action);
    case Action::epoch: return perform_epoch(context, action);
    case Action::checkpoint: return perform_checkpoint(context, action);
    case Action::show_state: return perform_show_state(context, action);
    case Action::log: return perform_log(context, action);
    case Action::frozen: return perform_frozen(context, action);
    case Action::init_done: return finish_start(context, action.term);
    case Action::done: return answer_asker(context, action.term);
    case Action::end: rare().end_reason = action.term; return finish_end(context);
  }
}

CallContinuation NativeChild::answering(std::uint64_t request) {
  return [this, request](ProcessContext&, CallResult result) {
    if (phase_ == Phase::forwarding) return;
    strand_->push(
        {result.ok ? Event::answer_ok : Event::answer_error, 0, request, std::move(result.value)});
  };
}

void NativeChild::perform_request(ProcessContext& context, ChildAction& action) {
  CallContinuation then = answering(action.number);
  if (action.kind == Action::call)
    return context.call(action.to, action.term, {action.delay}, std::move(then));
  if (action.to.is_atom(GenServer::kAnyBeam)) action.to = any_beam();
  if (action.to.is_nil()) return then(context, {false, tuple(atom("erpc"), atom("no_beam"))});
  const auto arguments = action.term[2].elements();
  context.erpc(action.to, action.term[0], action.term[1], {arguments.begin(), arguments.end()},
               action.delay, std::move(then));
}

void NativeChild::perform_timer(ProcessContext& context, ChildAction& action) {
  if (action.kind == Action::start_timer) {
    if (rare().timer_token.is_nil()) rare().timer_token = context.make_ref();
    const Term message =
        tuple(rare().timer_token, integer(static_cast<std::int64_t>(action.number)));
    rare().timers.insert_or_assign(action.number,
                                   context.send_after(action.delay, context.self(), message));
    return;
  }
  const auto timer = rare().timers.find(action.number);
  if (timer == rare().timers.end()) return;
  context.cancel_timer(timer->second);
  rare().timers.erase(timer);
}

void NativeChild::perform_monitor(ProcessContext& context, ChildAction& action) {
  if (action.kind == Action::monitor) {
    const Term of_node = context.monitor(action.to);
    rare().monitors.insert_or_assign(action.term, of_node);
    rare().monitors_by_node.insert_or_assign(of_node, action.term);
    return;
  }
  const auto known = rare().monitors.find(action.term);
  if (known == rare().monitors.end()) return;
  context.demonitor(known->second);
  rare().monitors_by_node.erase(known->second);
  rare().monitors.erase(known);
}

void NativeChild::perform_keep_file(ProcessContext& context, const ChildAction& action) {
  const std::string name(action.to.bytes());
  if (action.term.bytes().empty()) context.remove_file(name);
  else context.persist(name, Bytes(action.term.bytes()));
}

void NativeChild::perform_epoch(ProcessContext& context, const ChildAction& action) {
  const auto answer = [this, number = action.number](ProcessContext&, const Term& result) {
    if (phase_ == Phase::forwarding) return;
    if (!result.is_tagged("ok", 2))
      return void(strand_->push({Event::answer_error, 0, number, result[1]}));
    rare().number = result[1].to_int64();
    strand_->push({Event::answer_ok, 0, number, result[1]});
  };
  if (rare().number > 0) answer(context, tuple(atom("ok"), integer(rare().number)));
  else runtime_.checkpoint(context, std::nullopt, answer);
}

void NativeChild::perform_checkpoint(ProcessContext& context, const ChildAction& action) {
  ++rare().open_forwards;
  const auto done = [this, replies = action.term[1], number = action.number](ProcessContext& own,
                                                                             const Term& result) {
    const bool saved = result.is_atom("ok");
    const Term reason = saved ? Term() : tuple(atom("no_checkpoint"), result[1]);
    for (const Term& waits : replies.elements()) {
      if (saved) own.reply(waits[0], waits[1]);
      else own.fail_call(waits[0], reason);
      rare_->deferred.erase(waits[0]);
    }
    if (number != 0 && phase_ != Phase::forwarding)
      strand_->push({saved ? Event::answer_ok : Event::answer_error, 0, number, reason});
    if (!saved && number == 0 && replies.elements().empty())
      own.log(LogLevel::warning,
              describe() + ": its state was not saved: " + to_text(result[1], 200));
    --rare_->open_forwards;
    check_drained(own);
    finish_end(own);
  };
  runtime_.checkpoint(context, action.term[0], done);
}

void NativeChild::perform_log(ProcessContext& context, const ChildAction& action) {
  static_assert(static_cast<int>(GenServer::Severity::error) == static_cast<int>(LogLevel::error));
  context.log(static_cast<LogLevel>(action.number),
              describe() + ": " + std::string(action.term.bytes()));
}

// `result` of init(): ok | ignore | {error, Reason}.
void NativeChild::finish_start(ProcessContext& context, const Term& result) {
  phase_ = Phase::running;
  began_ = result.is_atom("ok");
  if (!began_ && !parent_.is_nil()) context.unlink(parent_);
  if (began_) answer_start(context, NativeStarted{context.self()});
  else if (result.is_atom("ignore")) answer_start(context, NativeIgnored{});
  else answer_start(context, NativeStartFailed{result[1]});
}

void NativeChild::answer_start(ProcessContext& context, NativeStartResult result) {
  const auto starting = std::move(starting_);
  context.run_in(starting->asker, [then = std::move(starting->then), result = std::move(result)](
                                      ProcessContext& asker) { then(asker, result); });
}

void NativeChild::finish_end(ProcessContext& context) {
  if (!rare_ || !rare_->end_reason || phase_ == Phase::starting) return;
  if (phase_ == Phase::halted) return answer_asker(context, atom("ok"));
  const bool is_awaited = rare_->open_forwards > 0 || !rare_->to_global.empty() ||
                          (rare_->memberships && rare_->memberships->is_passing());
  if (phase_ == Phase::forwarding && is_awaited && !rare_->forward_limit_reached) return;
  const Term& reason = *rare_->end_reason;
  if (began_ && !is_quiet(reason)) {
    context.log(LogLevel::error, describe() + " ended: " + to_text(reason, 500));
  }
  context.exit(phase_ == Phase::forwarding ? reason_after_forwarding(context) : reason);
}

}  // namespace supervisorring
