#include "worker/child/child_strand.h"

#include <array>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <typeinfo>
#include <utility>

#include "otp/node/identity.h"
#include "otp/util/overloaded.h"
#include "supervisorring/actor_base.h"
#include "worker/child/strand_reports.h"
#include "worker/child/user_code.h"
#include "worker/server/request_meta.h"

namespace supervisorring {

namespace {

namespace event = child_event;
namespace action = child_action;

template <class... Kinds>
bool is_one_of(const ChildAction& what) {
  return (std::holds_alternative<Kinds>(what) || ...);
}

}  // namespace

thread_local ChildStrand* ChildStrand::running_ = nullptr;

ChildStrand& ChildStrand::running() {
  if (running_ == nullptr) throw std::logic_error("co_await was used outside of a handler");
  return *running_;
}

ActorBase* ChildStrand::actor() const {
  return is_actor_ ? static_cast<ActorBase*>(object_.get()) : nullptr;
}

bool ChildStrand::has_suspended_handler() const {
  return actor() != nullptr && actor()->is_suspended();
}

bool ChildStrand::holds_messages() const { return is_suspended() || runner().is_stopping(); }

ChildStrand::ChildStrand(std::shared_ptr<StrandHome> home, Worker worker, Identity identity)
    : home_(std::move(home)), worker_(std::move(worker)), identity_(std::move(identity)) {}

// ---- the node's thread ----------------------------------------------------------------------

void ChildStrand::wake(Mailbox::Wake wanted) {
  if (wanted == Mailbox::Wake::yes) home_->pool.schedule(shared_from_this());
}

bool ChildStrand::offer(Term& message, WallMs deadline) {
  const auto taken = mailbox_.offer(message, deadline);
  if (taken) wake(*taken);
  return taken.has_value();
}

void ChildStrand::push_urgent(ChildEvent event) {
  // A callback may be waiting for a consumer.
  if (std::holds_alternative<event::Stop>(event)) streams_.cancel();
  wake(mailbox_.push_urgent(std::move(event)));
}

void ChildStrand::kill() {
  wake(mailbox_.close());
  streams_.cancel();
}

void ChildStrand::act_now(ChildAction action) {
  std::vector<ChildAction> actions;
  actions.push_back(std::move(action));
  if (mailbox_.post(actions) == Mailbox::Wake::no) return;
  const std::lock_guard lock(home_->mutex);
  if (!home_->over) home_->pool.add_ready(identity_.pid);
}

bool ChildStrand::is_busy() { return !mailbox_.is_quiet() || open_requests() > 0; }

std::optional<std::vector<Term>> ChildStrand::waiting_messages() {
  return mailbox_.messages(!mailbox_.is_scheduled() && work_ ? &work_->batch : nullptr);
}

// ---- the strand -----------------------------------------------------------------------------

Strand::Next ChildStrand::run_turn() {
  struct Running {
    explicit Running(ChildStrand* child) { running_ = child; }
    ~Running() { running_ = nullptr; }
  } running(this);
  const RunningChild::Turn turn(*this);
  int handled = 0;
  if (!mailbox_.is_closed()) {
    if (state_ == State::fresh) handle_init();
    if (mailbox_.has_urgent()) handle_urgent();
    handled = handle_mailbox();
    save_checkpoint();
  }
  if (state_ == State::ended && (object_ || server())) {
    if (server()) server()->drop_effects();
    destroy_object();  // outside of its callbacks, and before the node hears of the end
    released_.store(true, std::memory_order_release);
  }
  return finish_turn(handled);
}

// Calls of one turn count with their mean: to read the clock for each would cost the fastest ones a
// fourteenth.
int ChildStrand::handle_mailbox() {
  int handled = 0;
  std::chrono::steady_clock::time_point began;
  while (state_ == State::running && handled < kEventsPerTurn && !mailbox_.is_closed()) {
    if (mailbox_.has_urgent()) {
      handle_urgent();
      continue;
    }
    if (mailbox_.is_blocked(Mailbox::congested | Mailbox::emitting | Mailbox::suspended)) break;
    const auto next = next_event();
    if (!next) break;
    // This handler may take long, and the replies of earlier ones must not wait for it.
    if (is_server() && handled > 0 && mailbox_.post(work_->actions) == Mailbox::Wake::yes)
      home_->pool.add_ready(identity_.pid);
    work_->batch.handled_bytes += next->size;
    if (handled++ == 0) began = std::chrono::steady_clock::now();
    mailbox_.set_begun(handled);
    // The answer to a server's deletion of itself is stale, and a step might bring the server back.
    const bool runs_callback =
        !std::holds_alternative<event::Flush>(next->event) && !work_->awaited.is_stale(next->event);
    dispatch(next->event);
    if (work_->start.is_unanswered()) state_ = work_->start.resume(*this);
    else if (state_ == State::running && runs_callback) runner().finish_job();
    if (!work_->request.is_nil() && !is_suspended()) work_->request = Term();
    if (work_->freeze && !holds_messages()) handle_freeze({*std::exchange(work_->freeze, {})});
  }
  if (work_ && work_->calls > 0)
    home_->calls.add(std::exchange(work_->calls, 0u),
                     (std::chrono::steady_clock::now() - began) / handled);
  return handled;
}

std::optional<Mailbox::Queued> ChildStrand::next_event() {
  if (!work_ && !mailbox_.has_events()) return std::nullopt;
  Mailbox::Batch& batch = work().batch;
  const bool holds = holds_messages();
  if (!holds && !batch.postponed.empty()) {
    Mailbox::Queued first = std::move(batch.postponed.front());
    batch.postponed.pop_front();
    return first;
  }
  while (batch.has_next() || mailbox_.refill(batch)) {
    Mailbox::Queued& next = batch.events[batch.next++];
    if (!holds || passes_hold(next.event)) return std::move(next);
    batch.postponed.push_back(std::move(next));
  }
  return std::nullopt;
}

bool ChildStrand::passes_hold(const ChildEvent& event) const {
  if (std::holds_alternative<event::Release>(event)) return true;
  return has_suspended_handler() ? work_->awaited.is_answer(event) : runner().brings_rows(event);
}

Mailbox::Wants ChildStrand::wanted_events() const {
  using enum Mailbox::Wants;
  if (state_ != State::running) return state_ == State::ended ? nothing : urgent;
  if (!work_) return any;
  const Mailbox::Batch& batch = work_->batch;
  return batch.has_next() || (!batch.postponed.empty() && !holds_messages()) ? its_batch : any;
}

void ChildStrand::handle_urgent() {
  for (const ChildEvent& event : mailbox_.take_urgent()) {
    if (state_ == State::ended || mailbox_.is_closed()) return;
    dispatch(event);
  }
}

Strand::Next ChildStrand::finish_turn(int handled) {
  Work* const done = work_.get();
  const auto unused = handled == 0 && work_ && work_->idle() ? std::move(work_) : nullptr;
  std::vector<ChildAction> none;
  const std::size_t bytes = done ? std::exchange(done->batch.handled_bytes, 0) : 0;
  const auto turn = mailbox_.end_turn(wanted_events(), bytes, done ? done->actions : none);
  if (turn.is_closed) clean_up();
  if (turn.for_actions == Mailbox::Wake::yes) home_->pool.add_ready(identity_.pid);
  return turn.has_more ? Next::again : Next::idle;
}

void ChildStrand::destroy_object() {
  const RunningChild::Callback callback("its destructor");
  if (actor() != nullptr) actor()->cancel();
  object_.reset();
}

void ChildStrand::clean_up() {
  destroy_object();
  server_runner_.reset();
  work_.reset();
  state_ = State::ended;
  mailbox_.clear();
  released_.store(true, std::memory_order_release);
  bool first;
  {
    std::lock_guard lock(home_->mutex);
    first = home_->released.empty();
    home_->released.push_back(identity_.pid);
  }
  if (first) home_->pool.add_ready(home_->janitor);
}

// ---- callbacks -------------------------------------------------------------------------------

// Runs user code; an exception is the child's exit reason.
template <class Callback>
void ChildStrand::guarded(const char* name, Callback&& callback) {
  try {
    const RunningChild::Callback running(name);
    callback();
  } catch (...) { crash(reason_of_exception()); }
}

void ChildStrand::crash(Term reason) {
  if (work().start.is_unanswered()) return end(std::move(reason), CallTerminate::no);
  if (state_ != State::running || !runner().survive(reason))
    end(std::move(reason), CallTerminate::yes);
}

void ChildStrand::dispatch(const ChildEvent& any) {
  set_meta({});
  const Overloaded cases{
      [this](const event::Message& e) { handle_message(e.term, e.deadline); },
      [this](const event::TimerFired& e) { handle_timer(e.timer); },
      [this](const event::Succeeded& e) {
        handle_answer(e.request, {true, e.value});
      },
      [this](const event::Failed& e) {
        handle_answer(e.request, {false, e.reason});
      },
      [this](const event::Flush& e) { handle_flush(e.step); },
      [this](const event::StopWhenSaved& e) { server()->stop(e.reason); },
      [this](const event::Stop& e) { handle_stop(e); },
      [this](const event::Abort& e) { end(e.reason, CallTerminate::yes); },
      [this](const event::Crash& e) { crash(e.reason); },
      [this](const event::Freeze& e) { handle_freeze(e); },
      [this](const event::Unfreeze&) { handle_unfreeze(); },
      [this](const event::Release& e) { handle_release(e); },
      [this](const event::Conflict& e) { handle_conflict(e); },
      [this](const event::EffectsDue& e) { server_runner_->run_effects(e.count); }};
  std::visit(cases, any);
}

GenServer::InitResult ChildStrand::make_object() {
  set_meta({});  // The request that has ended the last object is over.
  object_ = (*worker_.make)();
  if (!object_) throw GenServer::Exit{cpp_exception("the factory gave no object")};
  object_->strand_ = this;
  const GenServer& object = *object_;
  class_ = &typeid(object);
  if (state_ == State::fresh) is_actor_ = dynamic_cast<const ActorBase*>(&object) != nullptr;
  runner().before_init();
  const Instant began = home_->now();
  GenServer::InitResult result = object_->init(worker_.argument);
  StrandStart::note_setup_time(*this, began);
  return result;
}

std::optional<Term> ChildStrand::terminate_object(const Term& reason) {
  return try_callback("terminate", [&] {
    if (actor() != nullptr) actor()->cancel();
    if (object_) object_->terminate(reason);
  });
}

void ChildStrand::handle_init() {
  if (identity_.is_server) server_runner_ = std::make_unique<ServerRunner>(*this);
  state_ = work().start.begin(*this);
}

// As a gen_server, a child that traps exits first handles the messages that came before the stop.
void ChildStrand::handle_stop(const event::Stop& stop) {
  handed_off_ = stop.is_handoff;
  const bool waits = trapping_ && state_ == State::running;
  if (!waits) return end(stop.reason, CallTerminate::yes);
  mailbox_.push_stop(runner().stop_event(stop.reason));
  trapping_ = false;  // the second time it ends
}

void ChildStrand::before_coroutine() {
  if (wants_checkpoint()) take_checkpoint();
}

void ChildStrand::checkpoint_now(GenServer::Continuation then) {
  state_ = work().start.before_checkpoint(*this);
  const RequestId request = new_request();
  // It may throw, and then nothing is to wait for an answer.
  take_checkpoint(request);
  awaited().add_request(request, keeping_meta(std::move(then)));
}

void ChildStrand::take_checkpoint(RequestId request) {
  if (!work().start.defers_checkpoint(request)) runner().save_now(request);
}

void ChildStrand::save_checkpoint() {
  if (!wants_checkpoint() || state_ != State::running) return;
  guarded("save_state", [&] { take_checkpoint(); });
}

void ChildStrand::handle_flush(PauseStep step) {
  save_checkpoint();
  act(action::Flushed{step, runner().is_idle()});
}

void ChildStrand::handle_freeze(const event::Freeze& freeze) {
  if (freeze.takes_state && state_ == State::running && !holds_messages()) runner().before_freeze();
  // The state would show half of a suspended handler.
  if (freeze.takes_state && holds_messages()) {
    work().freeze = freeze.step;
    return;
  }
  save_checkpoint();
  if (state_ != State::running) return;
  guarded("save_state", [&] {
    ChildAction answer = action::Frozen{freeze.step, std::nullopt};
    if (freeze.takes_state) answer = runner().freeze(freeze.step);
    state_ = State::frozen;
    mailbox_.put_back(work().batch);
    act(std::move(answer));
  });
}

void ChildStrand::handle_unfreeze() {
  if (work_) work_->freeze.reset();
  if (state_ == State::frozen) state_ = State::running;
}

void ChildStrand::handle_release(const event::Release& release) {
  if ((state_ != State::held && state_ != State::running) || !object_) return;
  // While it is held, a crash ends the start, and does not make yet another object.
  const State before = std::exchange(state_, State::held);
  guarded("load_state", [&] {
    const auto state = release.pieces ? release.pieces.take_state() : release.state;
    const event::Release whole{.state = state, .kind = release.kind, .example = release.example};
    state_ = work().start.release(*this, whole, before);
  });
}

void ChildStrand::handle_conflict(const event::Conflict& conflict) {
  if (state_ != State::running || !object_) return;
  const auto failure = try_callback("conflict", [&] {
    merged_ = true;
    runner().merge(conflict.pieces ? conflict.pieces.take_state() : conflict.state);
    act(action::StateTaken{merged_});
  });
  if (failure) end(*failure, CallTerminate::yes);
  else runner().finish_job();
}

void ChildStrand::handle_message(const Term& message, WallMs deadline) {
  if (message.is_tagged("$gen_call", 3) && message[1].is_tuple(2))
    return message[2].is_atom(kPreviewRequest) ? show_preview(*this, message[1])
                                               : handle_call(message, deadline);
  if (is_server() && request_meta::is_wrapped_cast(message)) {
    set_meta(request_meta::of_cast(message[1]));
    return handle_message(request_meta::bare_message(message), deadline);
  }
  if (!runner().begin_message(message)) return;
  if (message.is_tagged("$gen_cast", 2)) {
    work().request = message;
    return guarded("handle_cast", [&] { react(object_->handle_cast(message[1])); });
  }
  if (message.is_tagged("system", 3) && message[2].is_tagged("replace_state", 2))
    return guarded("save_state", [&] { server_runner_->replace_state(message[1], message[2][1]); });
  if (message.is_tagged("system", 3))
    return message[2].is_atom("suspend") ? handle_suspend(message[1])
                                         : show_state(*this, message[1], message[2]);
  if (message.is_tagged("DOWN", 5) && message[1].is_reference() &&
      !awaited().remove_monitor(message[1]))
    return;  // demonitored
  guarded("handle_info", [&] { react(object_->handle_info(message)); });
}

void ChildStrand::handle_call(const Term& message, WallMs deadline) {
  work().request = message;
  guarded("handle_call", [&] {
    ++work().calls;
    runner().serve(GenServer::From{message[1]}, message[2], deadline);
  });
}

void ChildStrand::handle_suspend(const Term& from) {
  mailbox_.suspend_if_asked();
  act(action::Reply{from, atom("ok")});
}

void ChildStrand::react(GenServer::Reaction reaction) {
  if (auto* const stop = std::get_if<GenServer::Stop>(&reaction))
    runner().handler_stops(std::move(stop->reason));
}

void ChildStrand::handle_timer(RequestId id) {
  const auto fired = awaited().take_timer(id);
  if (!fired) return handle_answer(id, {true, {}});  // awaited or cancelled
  if (fired->to) return act(action::Send{*fired->to, fired->message});
  runner().begin_timer(fired->message);
  guarded("handle_info", [&] { react(object_->handle_info(fired->message)); });
}

void ChildStrand::handle_answer(RequestId request, const Answer& answer) {
  const auto then = awaited().take_request(request);
  if (!then) return;
  runner().begin_continuation();
  guarded("a continuation", [&] {
    (*then)(answer);
    object_->continued();
  });
}

// In gen_server's order: terminate(), the reply of a {stop, Reason, Reply, State}, the exit.
void ChildStrand::end(Term reason, CallTerminate call_terminate,
                      std::optional<action::Reply> last_reply) {
  if (state_ == State::ended) return;
  const bool is_starting = state_ < State::running || work().start.is_unanswered();
  state_ = State::ended;
  work().start.fail(*this, reason);
  runner().close();
  streams_.cancel();
  if (mailbox_.is_closed()) return;  // a kill gives no time to terminate
  if (call_terminate == CallTerminate::yes) reason = terminate_object(reason).value_or(reason);
  runner().log_end(reason, is_starting);
  if (last_reply) act(std::move(*last_reply));
  act(action::End{reason, crash_text(reason)});
}

// ---- services -------------------------------------------------------------------------------

// Of five words, so that it differs from the node's own references: those of one that the node made
// for this child, and a count.
Term ChildStrand::make_ref() {
  const auto low = [](std::uint64_t number) { return static_cast<std::uint32_t>(number); };
  const std::uint64_t stem = identity_.reference, count = next_reference_++;
  const std::array<std::uint32_t, 5> words{static_cast<std::uint32_t>(RefKind::plain), low(stem),
                                           low(stem >> 32), low(count), low(count >> 32) + 1};
  return Term::reference(home_->node, identity_.pid.creation(), words);
}

void ChildStrand::act(ChildAction&& what) {
  using namespace child_action;
  if (is_one_of<Send, Cast, Call, Erpc, Link, Join>(what)) has_contacts_ = true;
  work().actions.push_back(std::move(what));
}

std::span<const ChildAction> ChildStrand::turn_actions() const {
  if (!work_) return {};
  return work_->actions;
}

RequestId ChildStrand::await(GenServer::Continuation then) {
  const RequestId request = new_request();
  awaited().add_request(request, keeping_meta(std::move(then)));
  return request;
}

// Other requests may be handled before the answer comes.
GenServer::Continuation ChildStrand::keeping_meta(GenServer::Continuation then) {
  const Term kept = meta();
  if (kept.is_nil() || !then) return then;
  return [this, kept, then = std::move(then)](const Answer& answer) {
    set_meta(kept);
    then(answer);
  };
}

bool ChildStrand::expects_messages() const {
  return has_contacts_ || (work_ && !work_->awaited.empty());
}

void ChildStrand::reset_process() {
  for (const RequestId timer : awaited().drop_timers_and_monitors())
    act(action::CancelTimer{timer});
  if (trapping_) trap_exit(false);
}

std::function<void(Term)> ChildStrand::when_done(GenServer::Continuation then) {
  return [home = home_, child = weak_from_this(), request = await(std::move(then))](Term value) {
    home->add_done({child, request, std::move(value)});
  };
}

void ChildStrand::trap_exit(bool trap) {
  trapping_ = trap;
  act(action::TrapExits{trap});
}

const char* ChildStrand::mangled_class() const {
  const std::type_info* const type = class_;
  return type != nullptr ? type->name() : "";
}

std::string ChildStrand::class_name() const { return demangled(mangled_class()); }

// ---- streams ---------------------------------------------------------------------------------

std::shared_ptr<OpenStream> ChildStrand::open_stream(const Term& consumer, const Term& alias,
                                                     std::int64_t window) {
  auto stream = std::make_shared<OpenStream>(weak_from_this(), alias, window);
  if (!streams_.add(alias, stream)) return nullptr;
  if (mailbox_.is_closed()) stream->end(std::nullopt);
  act_now(action::BeginStream{alias, consumer});
  return stream;
}

}  // namespace supervisorring
