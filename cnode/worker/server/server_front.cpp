#include "worker/server/server_front.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "otp/util/overloaded.h"
#include "worker/child/fault.h"
#include "worker/child/native_child.h"
#include "worker/server/wall_time.h"

namespace supervisorring {
namespace {

// A server that has deleted itself does not stay active for replies that last longer, as those do
// that a wrong clock has stamped.
constexpr Duration kLongestErasureWait = std::chrono::minutes(15);

std::int64_t in_microseconds(Duration time) { return time / std::chrono::microseconds(1); }

// A server that was busy at its idle check is looked at again soon. The pause varies, since a fixed
// one could meet the server's own periodic tick every time.
Duration pause_while_busy(Duration passivate_after, Instant now) {
  constexpr std::uint64_t kScatter = 0x9E3779B97F4A7C15;  // 2^64 divided by the golden ratio
  const auto longest_ms = static_cast<std::uint64_t>(
      std::clamp<std::int64_t>(passivate_after / std::chrono::milliseconds(1), 1, 1000));
  const auto seed = static_cast<std::uint64_t>(in_microseconds(now.time_since_epoch()));
  return std::chrono::milliseconds(1 + (seed * kScatter >> 32) % longest_ms);
}

// An earlier instance may have reported its side rows. No kind of them is notable below this size.
constexpr std::size_t kManyRowBytes = 2U << 20;

}  // namespace

ServerFront::ServerFront(ProcessContext& context, NativeChild& child, ServerOptions options)
    : child_(child),
      options_(options),
      started_at_(context.time().now),
      used_at_(context.time().now + server::kFirstRequest) {
  if (options_.passivate_after) remind(context, "idle", *options_.passivate_after);
}

WallMs ServerFront::wall_now(ProcessContext& context) {
  ledger_.set_doubt(context.ring_time()->doubt());
  return wall_ms(context);
}

void ServerFront::shut_down(ProcessContext& context) {
  if (!ledger_.is_settled()) return;
  ledger_.save_erasures(ledger_.erasure_batch());
  if (!ledger_.is_settled()) advance(context);
}

void ServerFront::log_dropped_casts(ProcessContext& context, std::int64_t held) {
  if (open_casts_ + held <= 0) return;
  const SupervisedChild& own = child_.strand_->child();
  context.log(LogLevel::warning, std::to_string(open_casts_ + held) + " queued casts to " +
                                     to_text(own.id, 200) + " of " + to_text(own.supervisor, 100) +
                                     " are dropped by its stop");
}

// ---- messages --------------------------------------------------------------------------------

bool ServerFront::handle_at_once(ProcessContext& context, const Term& message) {
  if (message.is_tagged("$gen_call", 3)) return answer_at_once(context, message[1], message[2]);
  if (message.is_atom("$no_later_class")) {
    has_no_later_class_ = true;
    turns_back_until_ = {};
    return true;
  }
  if (message.is_tagged("$server_reminder", 2)) {
    if (!child_.is_forwarding()) reminded(context, message[1]);
    return true;
  }

  if (!message.is_tagged("EXIT", 3) || worker_traps_exits_) return false;
  const Term &sender = message[1], &reason = message[2];
  if (sender == child_.parent_) return false;
  if (!reason.is_atom("normal")) child_.strand_->push_urgent(child_event::Crash{reason});
  return true;
}

bool ServerFront::answer_at_once(ProcessContext& context, const Term& from, const Term& request) {
  if (request.is_atom("$last_use")) {
    const Term last_use = integer(in_microseconds(used_at_.time_since_epoch()));
    // The supervisor waits for a busy handler, but not for terminate().
    if (is_terminating_) context.reply(from, atom("terminating"));
    else context.reply(from, idle_for(context) ? last_use : atom("busy"));
  } else if (request.is_atom("$owes_replies")) {
    ledger_.sweep(wall_now(context));
    context.reply(from, Term::boolean(ledger_.has_deferred()));
  } else if (request.is_atom("$at_rest")) {
    // Only a sandbox asks, so looking again costs less than a hook in each step.
    if (is_at_rest()) context.reply(from, atom("ok"));
    else
      context.send_after(std::chrono::milliseconds(1), context.self(),
                         tuple(atom("$gen_call"), from, request));
  } else if (request.is_atom("$await_replies")) {
    waiting_handoff_ = from;
    release_handoff(context);
  } else {
    return false;
  }
  return true;
}

bool ServerFront::is_at_rest() const {
  return is_active_ && ledger_.is_settled() && !running_since_ && open_reads_ == 0 &&
         !child_.is_emitting() && child_.strand_->mailbox().is_quiet();
}

bool ServerFront::take(ProcessContext& context, const Term& message) {
  if (!is_active_) {
    before_activation_.push_back(message);
    return true;
  }
  if (message.is_tagged("$forget", 2)) {
    ledger_.forget(message[1]);
    send_acks(context);
    return true;
  }
  const bool is_call = message.is_tagged("$gen_call", 3) && message[1].is_tuple(2);
  if (message.is_tagged("$gen_cast", 2)) {
    used_at_ = context.time().now;
    if (!message[1].is_atom("$passivate")) ++open_casts_;
  }
  if (is_call) admit(context, message);
  else if (!load_ && child_.strand_->mailbox().length() > 0) load_report(context);
  return is_call;
}

// Only a call that has to wait gets a deadline. A handoff waits for each call until its reply.
void ServerFront::admit(ProcessContext& context, const Term& message) {
  const Term& from = message[1];
  const auto call = ServerCall::from(message[2]);
  const bool is_of_application = !call.is_from_dispatcher();
  if (is_of_application) used_at_ = context.time().now;

  const WallMs now = wall_now(context);
  if (context.time().now >= context.read_lease_end()) ledger_.confirm();
  const Admission admission = ledger_.admit(from, call, now);
  if (admission != Admission::refusal) child_.perform(context, child_action::Defer{from});
  if (admission == Admission::retry) warn_of_retry(context, call);
  if (admission != Admission::fresh) {
    if (admission == Admission::retry) count(context, "retry", &Load::retries);
    else count(context, "refusal", &Load::refusals);
    return advance(context);
  }
  // Its caller repeats it. After that it waits at the gate if a handoff is the cause.
  if (context.time().now < std::max(turns_back_until_, child_.runtime_.turns_back_calls_until) &&
      call.id && is_of_application) {
    ledger_.answer(from, atom("late"));
    return advance(context);
  }
  if (is_of_application) set_last_call(from);
  WallMs deadline{};
  if (call.id && child_.strand_->is_busy()) {
    load_report(context);
    const WallMs given = call.id->deadline();
    // The reply may have to wait for the open write, and then for its own.
    if (given + server::kTrustedLateness > now) deadline = given + -2 * write_time_;
  }
  if (Term queued = message; child_.strand_->offer(queued, deadline)) return;
  ledger_.answer(from, server::failed(tuple(atom("mailbox_full"), context.self())));
  advance(context);
}

void ServerFront::set_last_call(const Term& from) {
  if (last_call_.is_nil()) ++child_.runtime_.called_servers;
  if (from.is_nil()) --child_.runtime_.called_servers;
  last_call_ = from;
}

// ---- what the strand reports -----------------------------------------------------------------

void ServerFront::take_report(ProcessContext& context, const child_action::ServerReport& report) {
  only_serves_ = report.is_idle_server;
  for (const ServerEvent& event : report.events) apply(context, event);
  if (report.request != RequestId::none) checkpoints_.push_back(report.request);
  for (Term& message : std::exchange(before_activation_, {}))
    child_.enqueue(context, std::move(message));
  advance(context);
}

void ServerFront::frozen(ProcessContext& context, const child_action::ServerFrozen& frozen) {
  // The successor takes the state for saved, so a change by activate() has to be written now.
  if (!is_deleted()) ledger_.step(Term(), std::nullopt, {});
  ledger_.save_erasures(ledger_.erasure_batch());
  frozen_ = frozen;
  advance(context);
}

void ServerFront::apply(ProcessContext& context, const ServerEvent& event) {
  namespace report = server_report;
  if (std::holds_alternative<report::FailDeferred>(event) && ledger_.has_deferred())
    warn(context, "has lost its tasks and timers, so " + std::to_string(ledger_.deferred().size()) +
                      " deferred calls exit.");
  ledger_.apply(event);
  const Overloaded cases{
      [&](const report::Loaded& record) {
        has_many_rows_ = record.side_row_bytes >= kManyRowBytes || ledger_.fullness().is_notable();
      },
      [&](const report::Activated&) {
        callback_returned(context);
        activated(context);
      },
      [&](const report::Step& step) {
        if (!step.from.is_nil()) ++served_;
        callback_returned(context);
      },
      [&](const report::Answered& answer) {
        used_at_ = context.time().now;
        if (answer.result.is_atom("late")) count(context, "refusal", &Load::refusals);
      },
      [&](const report::RowsEdited& rows) { message_fullness_ = rows.fullness; },
      [&](const report::RowsErased& rows) {
        message_fullness_ = rows.fullness;
        context.send_after(ServerLedger::kErasuresWait, context.self(),
                           tuple(atom("$server_reminder"), integer(ledger_.erasure_batch())));
      },
      [&](const report::CastBegun&) { --open_casts_; },
      [&](const report::CastDone&) {
        ++served_;
        used_at_ = context.time().now;
      },
      [&](const report::HandlerSuspended&) { note_running(context); },
      [&](const report::SlowRequest& slow) { note_duration(context, slow.took); },
      [&](const report::Crashed& crash) {
        callback_returned(context);
        count(context, "crash", &Load::crashes);
        if (is_active_) load_report(context).crash_reason = crash.reason;
      },
      [&](const report::Outdated& outdated) { look_for_later_class(context, outdated.repeatable); },
      [&](const report::StopAsked& stop) {
        // A delivered message that stayed in the store would activate the server again.
        ledger_.save_erasures(ledger_.erasure_batch());
        stop_reason_ = stop.reason;
      },
      [&](const report::Ending&) { report_load(context); },
      [](const auto& /*only_for_the_ledger*/) {}};
  std::visit(cases, event);
}

// The supervisor passivates this instance, and the caller repeats its call at the next one.
void ServerFront::look_for_later_class(ProcessContext& context, const Term& repeatable) {
  tell(context, "outdated", context.self());
  if (has_no_later_class_ || !ledger_.is_open(repeatable)) return;
  ledger_.answer(repeatable, atom("late"));
  turns_back_until_ = context.time().now + server::kTimeToPause;
}

void ServerFront::callback_returned(ProcessContext& context) {
  if (const auto since = std::exchange(running_since_, std::nullopt))
    note_duration(context, context.time().now - *since);
}

void ServerFront::warn(ProcessContext& context, const std::string& text) {
  context.log(LogLevel::warning, server_name(child_.strand_->child()) + " " + text);
}

void ServerFront::warn_of_retry(ProcessContext& context, const ServerCall& call) {
  const Term* const key = server::idempotency_key(call.id->key);
  if (key != nullptr && ledger_.has_failed_before(call) &&
      claim_hint(ServerHint::saved_failure, child_.strand_->worker().module))
    warn(context, "does not run the call with the idempotency key " + to_text(*key, 200) +
                      " again, since it has failed after calling another server or saving a "
                      "change. That failure is its result, and a new attempt needs a new key.");
}

void ServerFront::activated(ProcessContext& context) {
  if (std::exchange(is_active_, true)) return;
  emit(context, "activation", {{"duration_us", in_microseconds(context.time().now - started_at_)}});
  used_at_ = context.time().now;
  // No request follows an activation that is only to erase the record.
  if (ledger_.deletion(wall_now(context)) != ServerLedger::Deletion::due)
    used_at_ += server::kFirstRequest;
}

void ServerFront::advance(ProcessContext& context) {
  if (const std::uint64_t count = ledger_.take_due_effects(); count > 0)
    child_.strand_->push_urgent(child_event::EffectsDue{count});
  await_erasure(context);
  send_acks(context);
  release_handoff(context);
  send_replies(context);
  if (const auto write = ledger_.take_write(wall_now(context))) begin_write(context, *write);
  if (ledger_.is_settled()) settled(context);
}

void ServerFront::begin_write(ProcessContext& context, const ServerLedger::Write& write) {
  const Term& supervisor = child_.strand_->child().supervisor;
  child_.runtime_.commit(
      context, supervisor, write,
      [this, has_rows = ledger_.has_unsaved_rows(), began = context.time().now,
       bytes = static_cast<std::int64_t>(write.size)](
          ProcessContext& own, const StoreResult& result, AsCandidate as_candidate) {
        const bool is_late = has_rows && as_candidate == AsCandidate::yes;
        const Duration took = own.time().now - began;
        write_time_ += (took - write_time_) / 4;
        const auto open = static_cast<std::int64_t>(ledger_.open_calls());
        written(own, result, is_late ? UnsavedRows::Made::later : UnsavedRows::Made::yes);
        if (result)
          emit(own, "save",
               {{"duration_us", in_microseconds(took)}, {"bytes", bytes}, {"open_calls", open}});
      });
}

void ServerFront::send_acks(ProcessContext& context) {
  for (const auto& [holder, message] : ledger_.take_acks()) context.send_noconnect(holder, message);
}

void ServerFront::release_handoff(ProcessContext& context) {
  if (waiting_handoff_.is_nil() || ledger_.has_deferred()) return;
  context.reply(std::exchange(waiting_handoff_, Term()), atom("ok"));
  turns_back_until_ = context.time().now + server::kTimeToPause;
}

void ServerFront::send_replies(ProcessContext& context) {
  for (const ServerLedger::Reply& reply : ledger_.take_replies()) {
    const Term& from = reply.from;
    if (from == last_call_) set_last_call({});
    if (reply.key) context.reply(from, ledger_.served(reply, context.self(), wall_ms(context)));
    else if (const Term* const value = server::reply_in(reply.result)) context.reply(from, *value);
    else if (const Term* const why = server::failure_in(reply.result))
      fail_any_call(context, from, context.self(), *why);
    else continue;
    child_.rare().deferred.erase(from);
  }
}

void ServerFront::written(ProcessContext& context, const StoreResult& result,
                          UnsavedRows::Made made) {
  if (const auto reason = ledger_.written(result, made)) {
    // No caller hears of a cast that is lost.
    const SupervisedChild& own = child_.strand_->child();
    if (result.is(StoreError::permanent))
      context.log(LogLevel::error, "server " + to_text(tuple(own.supervisor, own.id), 300) +
                                       ": not saved: " + std::string(result.detail().bytes()));
    child_.strand_->push_urgent(child_event::Abort{*reason});
  }
  // One more report follows when the rows have shrunk.
  const server::Fullness fullness = ledger_.fullness().or_fuller(message_fullness_);
  if (std::exchange(has_many_rows_, fullness.is_notable()) || has_many_rows_)
    load_report(context).fullness = fullness;
  advance(context);
}

void ServerFront::settled(ProcessContext& context) {
  for (const RequestId request : std::exchange(checkpoints_, {}))
    child_.strand_->push(child_event::Succeeded{request});
  if (const auto frozen = std::exchange(frozen_, std::nullopt)) {
    const auto& [version, state, message_rows] = frozen->contents;
    child_.perform(
        context, child_action::Frozen{frozen->step, ledger_.record(version, state, message_rows)});
  }
  if (auto reason = std::exchange(stop_reason_, std::nullopt)) {
    if (*reason == tuple(atom("shutdown"), atom("passivated")))
      reason = passivation_reason(context);
    report_load(context);
    is_terminating_ = true;
    child_.strand_->push_urgent(child_event::Abort{*reason});
  }
  child_.check_drained(context);
}

// ---- rows ------------------------------------------------------------------------------------

void ServerFront::read_rows(ProcessContext& context, const child_action::ReadRows& asked) {
  ++open_reads_;
  ledger_.show_unsaved(*asked.read);
  continue_read(context, asked);
}

void ServerFront::continue_read(ProcessContext& context, const child_action::ReadRows& asked) {
  const std::optional<RowsQuery> query = asked.read->next_query();
  if (!query) {
    --open_reads_;
    return child_.strand_->push(child_event::Succeeded{asked.request, asked.read->result()});
  }

  const auto answered = [this, asked, query](ProcessContext& own, const StoreResult& result) {
    if (result) {
      asked.read->take(*query, result.value());
      continue_read(own, asked);
    } else if (result.is(StoreError::permanent)) {
      --open_reads_;
      child_.strand_->push(child_event::Failed{asked.request, result.detail()});
    } else {
      // As after a failed write, the callers repeat their requests at the successor.
      child_.strand_->push_urgent(
          child_event::Abort{tuple(atom("shutdown"), tuple(atom("not_saved"), result.reason()))});
    }
  };
  child_.runtime_.read_rows(context, child_.strand_->child().supervisor, query->term(), answered);
}

// ---- what the supervisor is told -------------------------------------------------------------

Term ServerFront::passivation_reason(ProcessContext& context) {
  using enum ServerLedger::Deletion;
  const WallMs now = wall_now(context);
  const auto deletion = ledger_.deletion(now);
  if (deletion == pending)
    tell(
        context, "activate_after",
        integer(static_cast<std::int64_t>(ledger_.last_expiry()) - static_cast<std::int64_t>(now)));
  return tuple(atom("shutdown"), atom(deletion == due ? "erased" : "passivated"));
}

void ServerFront::await_erasure(ProcessContext& context) {
  if (is_deleted() && !std::exchange(awaits_erasure_, true))
    remind(context, "deletion", server::kReportInterval);
}

std::optional<Duration> ServerFront::idle_for(ProcessContext& context) {
  ledger_.sweep(wall_now(context));
  const Instant now = context.time().now;
  const bool is_busy = now < used_at_ || !ledger_.is_settled() || ledger_.open_calls() > 0 ||
                       !child_.rare().stream_monitors.empty() || child_.is_emitting() ||
                       child_.strand_->is_busy();
  return is_busy ? std::nullopt : std::optional(now - used_at_);
}

void ServerFront::remind(ProcessContext& context, const char* what, Duration after) {
  context.send_after(after, context.self(), tuple(atom("$server_reminder"), atom(what)));
}

void ServerFront::reminded(ProcessContext& context, const Term& what) {
  using enum ServerLedger::Deletion;
  if (const auto batch = what.as_int64()) {
    ledger_.save_erasures(*batch);
    return advance(context);
  }
  const auto idle = idle_for(context);
  const auto deletion = ledger_.deletion(wall_now(context));
  if (what.is_atom("load")) {
    if (idle) running_since_.reset();
    report_load(context);
    if (ledger_.open_calls() > 0 || running_since_ || child_.strand_->mailbox().length() > 0)
      load_report(context);
  } else if (what.is_atom("running")) {
    if (child_.strand_->mailbox().is_scheduled()) note_running(context);
  } else if (what.is_atom("deletion")) {
    if (deletion == due && idle && (only_serves_ || !ledger_.is_blank()))
      tell(context, "passivate", context.self());
    awaits_erasure_ = false;
    await_erasure(context);
  } else if (const auto& period = options_.passivate_after) {
    if (idle && *idle < *period) return remind(context, "idle", *period - *idle);
    const bool is_erased_soon = deletion != none && !ledger_.is_blank() &&
                                ledger_.last_expiry() <= wall_ms(context) + kLongestErasureWait;
    if (idle && !is_erased_soon) tell(context, "passivate", context.self());

    const bool is_busy_for_now = !idle && (child_.strand_->is_busy() || !ledger_.is_settled());
    remind(context, "idle",
           is_busy_for_now ? pause_while_busy(*period, context.time().now) : *period);
  }
}

ServerFront::Load& ServerFront::load_report(ProcessContext& context) {
  if (load_) return *load_;
  remind(context, "load", server::kReportInterval);
  return load_.emplace(Load{});
}

void ServerFront::count(ProcessContext& context, const char* event, std::int64_t Load::*counter) {
  ++(load_report(context).*counter);
  emit(context, event, {{"count", 1}});
}

// The child's proxy on the BEAM emits the telemetry event. It sees a passivation itself.
void ServerFront::emit(ProcessContext& context, const char* event,
                       std::initializer_list<std::pair<const char*, std::int64_t>> measurements) {
  if (!child_.has_proxy_) return;
  std::vector<Term::Pair> pairs;
  pairs.reserve(measurements.size());
  for (const auto& [name, value] : measurements) pairs.emplace_back(atom(name), integer(value));
  context.send(atom("supervisorring_telemetry"),
               tuple(context.self(), atom(event), Term::map(std::move(pairs))));
}

void ServerFront::note_running(ProcessContext& context) {
  if (!running_since_) running_since_ = context.time().now;
  load_report(context);
}

void ServerFront::note_duration(ProcessContext& context, Duration took) {
  if (took < server::kSlowCallback) return;
  Duration& slowest = load_report(context).slowest;
  slowest = std::max(slowest, took);
}

void ServerFront::report_load(ProcessContext& context) {
  const Duration running = running_since_ ? context.time().now - *running_since_ : Duration{};
  const auto load = std::exchange(load_, std::nullopt);
  if (!load) return;
  std::vector<Term::Pair> fields{
      {atom("retry"), integer(load->retries)},
      {atom("refusal"), integer(load->refusals)},
      {atom("crash"), integer(load->crashes)},
      {atom("slowest_ms"), integer(load->slowest / std::chrono::milliseconds(1))},
      {atom("running_ms"), integer(running / std::chrono::milliseconds(1))},
      {atom("queued"), Term::unsigned_integer(child_.strand_->mailbox().length())},
      {atom("open_calls"), Term::unsigned_integer(ledger_.open_calls())}};
  if (is_active_ && !ledger_.keeps_caller_waiting())
    fields.emplace_back(atom("unawaited"), integer(1));
  if (load->fullness) {
    fields.emplace_back(atom("fullest"), atom(load->fullness->what));
    fields.emplace_back(atom("fullest_percent"), Term::unsigned_integer(load->fullness->percent));
  }
  if (load->crash_reason) {
    fields.emplace_back(atom("reason"), *load->crash_reason);
    fields.emplace_back(atom("served"), integer(std::exchange(served_, 0)));
  }
  tell(context, "server_load", Term::map(std::move(fields)));
}

void ServerFront::tell(ProcessContext& context, const char* tag, const Term& value) {
  const SupervisedChild& own = child_.strand_->child();
  const Term message = tuple(atom(tag), own.id, value);
  // By way of the BEAM's supervisor, the child's exit could overtake it.
  const auto& tell_stub = child_.runtime_.tell_stub;
  if (tell_stub) tell_stub(context.self(), tuple(atom("supervisor"), message));
  else context.send(own.supervisor, message);
}

}  // namespace supervisorring
