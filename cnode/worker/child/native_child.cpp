#include "worker/child/native_child.h"

#include <algorithm>
#include <iterator>
#include <ranges>

#include "otp/node/ambiguous_exits.h"
#include "otp/node/system_message.h"
#include "otp/term/extent.h"
#include "otp/util/overloaded.h"
#include "worker/child/encoded_call.h"
#include "worker/child/name_stand_in.h"
#include "worker/child/open_stream.h"
#include "worker/server/request_meta.h"

namespace supervisorring {

namespace {

namespace event = child_event;
namespace action = child_action;

constexpr std::size_t kKeptActions = 4 * kEventsPerTurn;  // room that is kept
constexpr Duration kWarnEvery = std::chrono::seconds(10);
// A pause holds a server's requests this long for a deferred reply, counted from the call. For a
// later one, the server is resumed (placement/handoff/source.h).
constexpr Duration kDeferredGrace = std::chrono::milliseconds(500);

bool is_call(const Term& message) {
  return message.is_tagged("$gen_call", 3) && message[1].is_tuple(2) && message[1][0].is_pid();
}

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

bool is_quiet(const Term& reason) {
  return reason.is_atom("normal") || reason.is_atom("shutdown") || reason.is_tagged("shutdown", 2);
}

// Returns why the target could not decode the state as a part of a message, if it could not.
std::optional<Term> why_undecodable(const Term& state, std::size_t most_elements) {
  const TermExtent extent = measure(state);
  if (!too_deep_to_share(extent) && extent.elements <= most_elements) return std::nullopt;
  return binary("save_state() gives a term of " + std::to_string(extent.elements) +
                " elements and depth " + std::to_string(extent.depth) +
                ", which a member cannot receive");
}

// This leaves room for the message around the state.
constexpr std::size_t kMostWholeElements = kMaxFrameElements - 1000;

// The private pid: the child handles at once what is sent to it.
class WayIn : public Process {
 public:
  WayIn(Term control, Term child) : control_(std::move(control)), child_(std::move(child)) {}

  void started(ProcessContext& context) override { monitor_ = context.monitor(child_); }
  bool handles_system_messages() const override { return true; }

  void handle_message(ProcessContext& context, const Term& message) override {
    if (message.is_tagged("DOWN", 5) && message[1] == monitor_) return context.exit(message[4]);
    if (message.is_tuple(2) && message[0] == control_) return context.exit(atom("normal"));
    context.send(child_, tuple(control_, atom("by_way_in"), message));
  }

 private:
  const Term control_, child_;
  Term monitor_;
};

bool is_request(const Term& message) {
  return message.is_tagged("$gen_call", 3) || message.is_tagged("$gen_cast", 2);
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
    rare().stand_in =
        context.spawn(std::make_unique<NameStandIn>(context.self()), {name}).value_or(Term());
  if (strand_->worker().name.is_tagged("global", 2)) begin_with_global_name(context);
  else strand_->begin();
}

// A caller that does not read its replies must not hold up the others, and neither must a peer hold
// up a handoff. Streams have backpressure of their own.
void NativeChild::set_congested(Congested cause) {
  if (cause == Congested::no) strand_->unblock(Mailbox::congested);
  else if (sends_unasked_ && phase_ == Phase::running) strand_->mailbox().block(Mailbox::congested);

  const bool was_full = std::exchange(port_is_full_, has_proxy_ && cause == Congested::by_port);
  if (was_full && !port_is_full_) runtime_.home->pool.add_ready(strand_->pid());
}

void NativeChild::ended(ProcessContext& context, const Term& reason) {
  end_stand_in(context);
  if (starting_) answer_start(context, NativeStartFailed{reason});
  if (!strand_) return;
  if (server() && reason.is_atom("shutdown")) server()->shut_down(context);
  if (server() && phase_ != Phase::forwarding) {
    const auto is_cast = [](const Term& message) { return message.is_tagged("$gen_cast", 2); };
    server()->log_dropped_casts(
        context, rare_->handing ? std::ranges::count_if(rare_->handing->waiting, is_cast) : 0);
  }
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
    if (message[1].is_atom("grace_over")) return check_drained(context);
    if (message[1].is_atom("unseal")) return unseal();
    if (message[1].is_atom("transfer")) {
      transfer_ = Transfer::expected;
      return;
    }
    rare().forward_limit_reached = true;
    return finish_end(context);
  }
  if (message.is_tuple(3) && message[0] == runtime_.control)
    return handle_hand_message(context, message);
  if (rare_ && message.is_tuple(2) && !rare_->timer_token.is_nil() &&
      message[0] == rare_->timer_token) {
    const auto timer = static_cast<RequestId>(message[1].to_int64());
    if (rare_->timers.erase(timer) > 0 && phase_ != Phase::forwarding)
      strand_->push(event::TimerFired{timer});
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
  if (phase_ == Phase::forwarding) return forward(context, message);
  if (rare_ && rare_->handing) return keep_waiting(context, std::move(message));
  enqueue(context, std::move(message));
}

void NativeChild::enqueue(ProcessContext& context, Term&& message) {
  if (server() && server()->take(context, message)) return;
  if (!strand_->offer(message)) refuse(context, message);
}

void NativeChild::refuse(ProcessContext& context, const Term& message) {
  ++rare().dropped;
  if (is_call(message)) context.fail_call(message[1], tuple(atom("mailbox_full"), context.self()));
  const Instant now = context.time().now;
  if (message.is_tagged("$gen_cast", 2)) runtime_.cast_dropped(strand_->child(), now);
  if (now < rare_->next_full_warning) return;
  rare_->next_full_warning = now + kWarnEvery;
  context.log(LogLevel::warning, describe() + ": mailbox full, " + std::to_string(rare_->dropped) +
                                     " messages dropped so far");
}

void NativeChild::forward(ProcessContext& context, const Term& message) {
  if (!is_call(message)) return context.send(rare().new_pid, request_meta::bare_message(message));
  const std::optional<Term> request = encoded_call::plain_request(message[2]);
  if (!request) return context.reply(message[1], encoded_call::refusal());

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
  const bool is_repeatable = server() != nullptr && !ServerCall::from(message[2]).is_plain();
  context.call(rare_->new_pid, *request, {is_repeatable ? kDeferredGrace : kForwardLimit}, called);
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
  if (request.is_atom("suspend")) {
    if (phase_ <= Phase::running) strand_->mailbox().block(Mailbox::suspend_asked);
    else resume_proxy(context, [] {});
  } else if (!request.is_atom("get_state") && !request.is_atom("get_status")) {
    return answer_system_message(context, *this, message);
  }
  if (is_suspended) strand_->push_urgent(event::Message{message});
  else if (phase_ == Phase::paused) enqueue(context, Term(message));
  else deliver(context, Term(message));
}

// gen_server:stop/1 comes as sys:terminate/2. A running child first handles the earlier messages.
void NativeChild::handle_sys_terminate(ProcessContext& context, const Term& from,
                                       const Term& reason) {
  context.reply(from, atom("ok"));
  if (phase_ != Phase::running) return strand_->push_urgent(event::Stop{reason});
  strand_->streams().cancel();
  if (strand_->mailbox().is_blocked(kSuspension)) return strand_->push_urgent(event::Abort{reason});
  if (server()) strand_->push(event::StopWhenSaved{reason});
  else strand_->push(event::Abort{reason});
}

// A suspended proxy holds messages, which a handoff has to take along. It passes the first request
// on ahead of them and the second one behind them, so `then` runs when all have arrived.
void NativeChild::resume_proxy(ProcessContext& context, const std::function<void()>& then) const {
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
  const std::size_t held = rare_ && rare_->handing ? rare_->handing->waiting.size() : 0;
  return held + (strand_ ? strand_->mailbox().length() : 0);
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
  if (what == "stop") return strand_->push_urgent(event::Stop{request[2]});
  if (what == "is_idle") return context.reply(from, Term::boolean(is_idle()));
  if (what == "pause") return handle_control_pause(context, from, request[2]);
  if (what == "halt") return handle_control_halt(context, from);
  if (what == "free_name") return free_name(context, from);
  if (what == "forward") return handle_control_forward(context, from, request[2]);
  if (what == "await_load") {
    if (rare().asker) rare_->asker = from;
    else context.reply(from, atom("true"));
    return;
  }
  if (what == "release") return handle_control_release(from, request);
  if (what == "read_piece" || what == "write_piece")
    return handle_control_piece(context, from, request);
  if (what != "seal" && what != "conflict") return;
  if (phase_ != Phase::paused && phase_ != Phase::frozen)
    return context.fail_call(from, atom("busy"));
  if (what == "seal") return freeze(from, request[2].is_atom("true"));

  const Term& state = request[2];
  event::Conflict conflict = state.is_atom(kInPieces)
                                 ? event::Conflict{Term(), std::exchange(rare().pieces, {})}
                                 : event::Conflict{state[0]};
  unseal();
  rare().asker = from;
  strand_->push_urgent(std::move(conflict));
}

// {_, read_piece, Offset} or {_, write_piece, Offset, Total, Bytes}
void NativeChild::handle_control_piece(ProcessContext& context, const Term& from,
                                       const Term& request) {
  const auto number_at = [&](std::size_t i) { return std::size_t(request[i].to_int64()); };
  const std::size_t offset = number_at(2);
  StatePieces& pieces = rare().pieces;

  if (request[1].is_atom("write_piece")) {
    pieces.add(offset, number_at(3), request[4].bytes());
    context.reply(from, Term());
  } else if (offset < pieces.size()) {
    context.reply(from, pieces.piece_at(offset));
  } else {
    context.fail_call(from, atom("busy"));
  }
}

void NativeChild::handle_control_release(const Term& from, const Term& request) {
  using Kind = event::Release::Kind;
  rare().asker = from;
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
      [&](const action::Previewed& a) {
        context.reply(a.from, why_undecodable(a.state, kMostWholeElements).value_or(a.state));
      },
      [&](const action::ServerFrozen& a) { server()->frozen(context, a); },
      [&](const action::ServerReport& a) { server()->take_report(context, a); },
      [&](const action::ReadRows& a) { server()->read_rows(context, a); },
      [&](const auto& other) { perform(context, other); }};
  std::visit(cases, any);
}

// Few migrate functions look at their replies, so a refusal has to fail the call.
void NativeChild::perform(ProcessContext& context, const action::Reply& reply) {
  const bool is_to_migrate = transfer_ != Transfer::none || phase_ == Phase::paused;
  if (is_to_migrate && is_refusal(reply.value)) context.fail_call(reply.from, reply.value[1]);
  else context.reply(reply.from, reply.value);
  if (rare_ && rare_->deferred.erase(reply.from) > 0) check_drained(context);
}

// Callers by name reach a candidate only when it has its state.
void NativeChild::perform(ProcessContext& context, const action::StateTaken& taken) {
  const Term answer = Term::boolean(taken.is_used);
  if (transfer_ != Transfer::committed) return answer_asker(context, answer);
  transfer_ = Transfer::none;
  const Term name = local_name(strand_->worker());
  if (name.is_nil()) return answer_asker(context, answer);

  // The name is free once the signal has been delivered.
  end_stand_in(context);
  context.run_in(context.self(), [this, name, answer](ProcessContext& own) {
    if (own.register_name(name)) answer_asker(own, answer);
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
    if (phase_ == Phase::forwarding) return;
    strand_->push(event::answer(request, result.ok, std::move(result.value)));
  };
}

void NativeChild::perform(ProcessContext& context, const action::Erpc& erpc) {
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
  ++rare().open_forwards;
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
    --rare_->open_forwards;
    check_drained(own);
    finish_end(own);
  };
  runtime_.checkpoint(context, strand_->child().supervisor, checkpoint.state, answer_as_term(done));
}

void NativeChild::perform(ProcessContext& context, const action::InitDone& init) {
  phase_ = Phase::running;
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
  if (is_news && !is_quiet(end.reason))
    context.log(LogLevel::error, describe() + " ended: " + end.text);
  finish_end(context);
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
  context.exit(phase_ == Phase::forwarding ? reason_after_forwarding(context) : reason);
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
  return rare_->open_forwards > 0 || !rare_->stream_monitors.empty() ||
         (server() && !server()->is_settled()) ||
         std::ranges::any_of(rare_->deferred,
                             [now](const auto& call) { return call.second > now; });
}

// ---- pausing ---------------------------------------------------------------------------------

PauseStep NativeChild::next_step() {
  rare_->step = PauseStep{static_cast<std::uint64_t>(rare_->step) + 1};
  return rare_->step;
}

void NativeChild::handle_control_pause(ProcessContext& context, const Term& from,
                                       const Term& patience_ms) {
  if (phase_ != Phase::running) return context.fail_call(from, atom("busy"));
  const auto way_in = context.spawn(std::make_unique<WayIn>(runtime_.control, context.self()), {});
  if (!way_in) return context.fail_call(from, atom("system_limit"));
  phase_ = Phase::flushing;
  const bool was_suspended = strand_->mailbox().is_blocked(kSuspension);
  strand_->unblock(kSuspension | Mailbox::congested);
  rare().handing = std::make_unique<Handing>();
  rare_->handing->way_in = *way_in;
  rare_->asker = from;
  const auto flush = [this, step = next_step()] {
    if (phase_ == Phase::flushing && step == rare_->step) strand_->push(event::Flush{step});
  };
  if (was_suspended) resume_proxy(context, flush);
  else flush();
  context.send_after(std::chrono::milliseconds(patience_ms.to_int64()), context.self(),
                     tuple(runtime_.control, atom("pause_limit"), *way_in));
}

// The messages from before the pause have been handled. Open calls may need other messages.
void NativeChild::perform(ProcessContext& context, const action::Flushed& flushed) {
  if (phase_ != Phase::flushing || flushed.step != rare_->step) return;
  rare_->handing->was_idle =
      flushed.is_idle_server && !server()->is_deleted() && !has_open_calls(context.time().now);
  phase_ = Phase::draining;
  check_drained(context);
  if (phase_ != Phase::draining) return;
  if (server())
    context.send_after(kDeferredGrace, context.self(), tuple(runtime_.control, atom("grace_over")));
  rare_->handing->bytes = 0;
  for (Term& message : std::exchange(rare_->handing->waiting, {}))
    deliver(context, std::move(message));
}

bool NativeChild::is_idle() const {
  return phase_ == Phase::paused && rare_->handing->was_idle && rare_->handing->waiting.empty();
}

void NativeChild::check_drained(ProcessContext& context) {
  if (phase_ != Phase::draining || has_open_calls(context.time().now)) return;
  phase_ = Phase::paused;
  answer_asker(context, rare_->handing->way_in);
}

void NativeChild::answer_asker(ProcessContext& context, const Term& value) {
  if (const auto asker = std::exchange(rare().asker, std::nullopt)) context.reply(*asker, value);
}

// {Control, by_way_in, Message} or {Control, pause_limit, WayIn}
void NativeChild::handle_hand_message(ProcessContext& context, const Term& message) {
  if (message[1].is_atom("pause_limit")) {
    if (!rare().handing || rare_->handing->way_in != message[2]) return;
    // An endless stream must not keep the child on a member that leaves.
    if (phase_ == Phase::flushing || phase_ == Phase::draining)
      strand_->streams().cancel(atom("handoff"));
    if (phase_ == Phase::flushing) context.fail_call(*rare_->asker, atom("timeout"));
    if (phase_ != Phase::draining) return;
    phase_ = Phase::paused;
    return answer_asker(context, rare_->handing->way_in);
  }
  const Term& inner = message[2];
  if (phase_ != Phase::paused) return deliver(context, Term(inner));
  if (inner.is_tagged("system", 3)) return handle_system(context, inner);
  enqueue(context, Term(inner));
}

void NativeChild::keep_waiting(ProcessContext& context, Term message) {
  if (phase_ == Phase::draining && !is_request(message))
    return enqueue(context, std::move(message));
  Handing& handing = *rare_->handing;
  const std::size_t size = std::min(approximate_size(message), kMostMessageCost);
  if (handing.waiting.size() >= kMaxMailboxMessages || handing.bytes + size > kMaxMailboxBytes)
    return refuse(context, message);
  handing.bytes += size;
  handing.waiting.push_back(std::move(message));
}

// ---- sealing ---------------------------------------------------------------------------------

void NativeChild::freeze(const Term& from, bool with_state) {
  unseal();
  phase_ = Phase::freezing;
  rare().asker = from;
  strand_->push_urgent(event::Freeze{next_step(), with_state});
}

void NativeChild::unseal() {
  if (phase_ != Phase::freezing && phase_ != Phase::frozen) return;
  phase_ = Phase::paused;
  strand_->push_urgent(event::Unfreeze{});
}

bool NativeChild::finish_freeze(ProcessContext& context, PauseStep step) {
  if (phase_ != Phase::freezing || step != rare().step) return false;
  phase_ = Phase::frozen;
  if (!rare_->new_pid.is_pid()) return true;
  begin_forwarding(context);
  return false;
}

void NativeChild::perform(ProcessContext& context, const action::StateTooLarge& refusal) {
  if (finish_freeze(context, refusal.step))
    context.fail_call(*std::exchange(rare_->asker, {}), binary(refusal.why));
}

void NativeChild::perform(ProcessContext& context, const action::Frozen& frozen) {
  if (!finish_freeze(context, frozen.step)) return;
  if (!frozen.state) return answer_asker(context, Term());

  // A port program takes any number of elements.
  const Term whole = tuple(*frozen.state);
  const auto refusal = why_undecodable(whole, has_proxy_ ? kAnyNumber : kMostWholeElements);
  if (!refusal && frozen.encoded.size() <= kLargestWholeState) return answer_asker(context, whole);
  if (refusal && (!frozen.encoded || too_deep_to_share(measure(whole))))
    return context.fail_call(*std::exchange(rare_->asker, {}), *refusal);

  rare_->pieces = frozen.encoded;
  answer_asker(context, tuple(atom(kInPieces), Term::unsigned_integer(frozen.encoded.size())));
}

// The child's code ends, and its process stays to hold the messages.
void NativeChild::handle_control_halt(ProcessContext& context, const Term& from) {
  if (phase_ != Phase::frozen) return context.fail_call(from, atom("busy"));
  phase_ = Phase::halted;
  rare_->asker = from;
  take_back_mailbox();
  strand_->push_urgent(event::Stop{.reason = atom("shutdown"), .is_handoff = true});
}

void NativeChild::free_name(ProcessContext& context, const Term& from) {
  if (!context.unregister_name() || !has_proxy_) return context.reply(from, atom("true"));
  context.erpc(context.node_name(), atom("erlang"), atom("unregister"), {strand_->worker().name},
               kForwardLimit,
               [from](ProcessContext& own, const CallResult& result) { own.answer(from, result); });
}

void NativeChild::take_back_mailbox() {
  auto& waiting = rare_->handing->waiting;
  std::vector<Term> mailbox = strand_->mailbox().take_messages();
  for (Term& message : mailbox | std::views::reverse) waiting.push_front(std::move(message));
}

// ---- the end of a handoff --------------------------------------------------------------------

// The child stays and handles what has waited.
void NativeChild::resume(ProcessContext& context) {
  if (transfer_ == Transfer::expected) transfer_ = Transfer::none;
  if (!rare_ || !rare_->handing || rare_->new_pid.is_pid() || phase_ == Phase::halted) return;
  unseal();
  rare_->pieces = {};
  const auto handing = std::move(rare_->handing);
  phase_ = Phase::running;
  answer_asker(context, Term());
  context.send(handing->way_in, tuple(runtime_.control, atom("over")));
  for (Term& message : handing->waiting) deliver(context, std::move(message));
}

void NativeChild::handle_control_forward(ProcessContext& context, const Term& from,
                                         const Term& new_pid) {
  if (!rare_ || !rare_->handing) return context.fail_call(from, atom("not_paused"));
  rare_->new_pid = new_pid;
  if (phase_ != Phase::frozen && phase_ != Phase::halted) return freeze(from, false);
  rare_->asker = from;
  begin_forwarding(context);
}

void NativeChild::begin_forwarding(ProcessContext& context) {
  if (phase_ == Phase::frozen) {
    take_back_mailbox();
    strand_->push_urgent(event::Stop{.reason = atom("shutdown"), .is_handoff = true});
  }
  phase_ = Phase::forwarding;
  const auto handing = std::move(rare_->handing);
  for (const Term& message : handing->waiting) forward(context, message);
  if (rare_->memberships) rare_->memberships->pass_to(context, rare_->new_pid);
  context.send(handing->way_in, tuple(runtime_.control, atom("over")));
  answer_asker(context, atom("ok"));
  context.send_after(kForwardLimit, context.self(), tuple(runtime_.control, atom("forward_limit")));
  finish_end(context);
}

// Callers repeat a call that ends with {shutdown, {moved, _}}. So a call that this instance has
// taken and not answered has to end with another reason.
Term NativeChild::reason_after_forwarding(ProcessContext& context) {
  for (const auto& [from, open_until] : rare_->deferred) {
    context.fail_call(from, atom("shutdown"));
    // A caller without an alias learns only the exit reason.
    if (from.is_tuple(2) && from[1].is_reference()) rare_->lost_track = true;
  }
  if (rare_->open_forwards > 0 || rare_->lost_track) return *rare_->end_reason;
  return tuple(atom("shutdown"), tuple(atom("moved"), rare_->new_pid));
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
  if (phase_ != Phase::forwarding)
    memberships().join(context, join.membership, answering(join.request));
}

void NativeChild::perform(ProcessContext& context, const action::Leave& leave) {
  if (phase_ != Phase::forwarding) memberships().leave(context, leave.membership);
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
