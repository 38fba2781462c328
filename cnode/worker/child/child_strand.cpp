#include "worker/child/child_strand.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <typeinfo>
#include <utility>

#include "otp/node/identity.h"
#include "otp/term/extent.h"
#include "otp/util/overloaded.h"
#include "supervisorring/actor_base.h"
#include "supervisorring/external_format.h"
#include "supervisorring/stored_form.h"
#include "worker/child/user_code.h"

namespace supervisorring {

namespace {

// It is a tenth of the default timeout of a call.
constexpr Duration kSlowSetup = std::chrono::milliseconds(500);

namespace event = child_event;
namespace action = child_action;

template <class... Kinds>
bool is_one_of(const ChildAction& what) {
  return (std::holds_alternative<Kinds>(what) || ...);
}

// Returns the refusal if no message can carry the state to another member.
std::optional<action::StateTooLarge> check_size(PauseStep step, const Term& state) {
  const std::size_t size =
      state.is_binary() ? state.bytes().size() : external_form(tuple(state)).size();
  if (size <= kLargestState) return std::nullopt;
  return action::StateTooLarge{step, "save_state() gives " + std::to_string(size) +
                                         " bytes, the limit is " + std::to_string(kLargestState)};
}

// A From is usually passed on near the top of a tuple, and a search of all messages would be slow.
constexpr int kMentionDepth = 3;
bool mentions(const Term& term, const Term& part, int depth) {
  return term == part || (depth > 0 && term.is_tuple() &&
                          std::ranges::any_of(term.elements(), [&](const Term& element) {
                            return mentions(element, part, depth - 1);
                          }));
}

std::vector<std::uint32_t> words_of(const Term& reference) {
  const auto words = reference.reference_words();
  return {words.begin(), words.end()};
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

bool ChildStrand::is_suspended() const { return actor() != nullptr && actor()->is_suspended(); }

bool ChildStrand::holds_messages() const {
  return is_suspended() || (server() && server()->is_stopping());
}

void StrandHome::add_done(Done what) {
  std::lock_guard lock(mutex);
  if (over) return;
  done.push_back(std::move(what));
  if (done.size() == 1) pool.add_ready(janitor);
}

void StrandHome::hand_on_done() {
  std::vector<Done> taken;
  {
    std::lock_guard lock(mutex);
    taken.swap(done);
  }
  for (Done& each : taken)
    if (const auto child = each.child.lock())
      child->push(event::Succeeded{each.request, std::move(each.value)});
}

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
    if (mailbox_.is_blocked(Mailbox::congested | Mailbox::suspended)) break;
    const auto next = next_event();
    if (!next) break;
    // This handler may take long, and the replies of earlier ones must not wait for it.
    if (runner_ && handled > 0 && mailbox_.post(work_->actions) == Mailbox::Wake::yes)
      home_->pool.add_ready(identity_.pid);
    work_->batch.handled_bytes += next->size;
    if (handled++ == 0) began = std::chrono::steady_clock::now();
    mailbox_.set_begun(handled);
    dispatch(next->event);
    if (unanswered_ != Unanswered::nothing) continue_start();
    else if (runner_ && state_ == State::running &&
             !std::holds_alternative<event::Flush>(next->event))
      runner_->finish_job();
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
    if (!holds || (is_suspended() && is_answer(next.event))) return std::move(next);
    batch.postponed.push_back(std::move(next));
  }
  return std::nullopt;
}

Mailbox::Wants ChildStrand::wanted_events() const {
  using enum Mailbox::Wants;
  if (state_ != State::running) return state_ == State::ended ? nothing : urgent;
  if (!work_) return any;
  const Mailbox::Batch& batch = work_->batch;
  return batch.has_next() || (!batch.postponed.empty() && !holds_messages()) ? its_batch : any;
}

// A timer that a handler awaits has a continuation.
bool ChildStrand::is_answer(const ChildEvent& event) const {
  if (const auto* const fired = std::get_if<event::TimerFired>(&event))
    return work_->continuations.contains(fired->timer);
  return std::holds_alternative<event::Succeeded>(event) ||
         std::holds_alternative<event::Failed>(event);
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
  runner_.reset();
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
  if (unanswered_ != Unanswered::nothing) return end(std::move(reason), CallTerminate::no);
  if (server() && state_ == State::running && !server()->is_stopping()) runner_->recover(reason);
  else end(std::move(reason), CallTerminate::yes);
}

void ChildStrand::dispatch(const ChildEvent& any) {
  const Overloaded cases{[this](const event::Message& e) { handle_message(e.term, e.deadline); },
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
                         [this](const event::Conflict& e) { handle_conflict(e.state); },
                         [this](const event::EffectsDue& e) { runner_->run_effects(e.count); }};
  std::visit(cases, any);
}

GenServer::InitResult ChildStrand::make_object() {
  object_ = (*worker_.make)();
  if (!object_) throw GenServer::Exit{cpp_exception("the factory gave no object")};
  object_->strand_ = this;
  const GenServer& object = *object_;
  class_ = &typeid(object);
  if (state_ == State::fresh) is_actor_ = dynamic_cast<const ActorBase*>(&object) != nullptr;
  if (server()) server()->open_posts();
  const Instant began = home_->now();
  GenServer::InitResult result = object_->init(worker_.argument);
  note_setup_time(began);
  return result;
}

void ChildStrand::note_setup_time(Instant began) {
  if (home_->now() - began >= kSlowSetup) act(action::SlowSetup{});
}

std::optional<Term> ChildStrand::terminate_object(const Term& reason) {
  return try_callback("terminate", [&] {
    if (actor() != nullptr) actor()->cancel();
    if (object_) object_->terminate(reason);
  });
}

void ChildStrand::handle_init() {
  using Outcome = action::InitDone::Result;
  const auto failed = [this](Term reason) {
    act(action::InitDone{Outcome::error, reason});
    end(std::move(reason), CallTerminate::no);
  };
  if (identity_.is_server) runner_ = std::make_unique<ServerRunner>(*this);
  try {
    const RunningChild::Callback running("init");
    GenServer::InitResult result = make_object();
    if (auto* stop = std::get_if<GenServer::Stop>(&result)) return failed(std::move(stop->reason));
    if (std::holds_alternative<GenServer::Ignore>(result)) {
      act(action::InitDone{Outcome::ignore});
      return end(atom("normal"), CallTerminate::no);
    }
    if (runner_) runner_->first_init_done();
    if (runner_ && !identity_.held) runner_->activate(std::nullopt);
    else if (!identity_.held) activate_in_test();
    state_ = identity_.held ? State::held : State::running;
    unanswered_ = Unanswered::init;
    // A held child needs its state before setup() goes on, so its release waits instead.
    if (identity_.held || !is_suspended()) answer_start();
    else work().setup_resumed = home_->now();
  } catch (...) { failed(reason_of_exception()); }
}

// A TestWorker has a ServerRunner only with AsServer.
void ChildStrand::activate_in_test() {
  if (!home_->on_post) return;
  if (auto* const activated = dynamic_cast<Activated*>(object_.get())) activated->activate();
}

void ChildStrand::answer_start() {
  if (unanswered_ == Unanswered::init)
    act(action::InitDone{.result = action::InitDone::Result::ok, .awaits_state = is_suspended()});
  if (unanswered_ == Unanswered::release) act(action::StateTaken{});
  if (is_previewing() && state_ == State::running) state_ = State::held;
  unanswered_ = Unanswered::nothing;
}

// A candidate cannot write yet, so a change by its setup() counts as one by activate().
void ChildStrand::continue_start() {
  if (is_suspended()) return;
  note_setup_time(work().setup_resumed);
  if (runner_ && identity_.is_candidate) guarded("save_state", [&] { runner_->finish_setup(); });
  answer_start();
  if (runner_ && !identity_.is_candidate && state_ == State::running) runner_->finish_job();
}

// As a gen_server, a child that traps exits first handles the messages that came before the stop.
void ChildStrand::handle_stop(const event::Stop& stop) {
  handed_off_ = stop.is_handoff;
  const bool waits = trapping_ && state_ == State::running;
  if (!waits) return end(stop.reason, CallTerminate::yes);
  if (runner_) mailbox_.push_stop(event::StopWhenSaved{stop.reason});
  else mailbox_.push_stop(event::Stop{stop.reason});
  trapping_ = false;  // the second time it ends
}

void ChildStrand::reply(const Term& from, Term value) {
  if (server()) server()->reply(from, std::move(value));
  else act(action::Reply{from, std::move(value)});
}

void ChildStrand::before_coroutine() {
  if (wants_checkpoint()) take_checkpoint();
}

void ChildStrand::checkpoint(std::optional<action::Reply> reply) {
  if (server()) {
    if (reply) server()->reply(reply->from, reply->value);
    return server()->force_save();
  }
  auto& replies = work().checkpoint;
  if (!replies) replies.emplace();
  if (reply) replies->push_back(std::move(*reply));
}

void ChildStrand::checkpoint_now(GenServer::Continuation then) {
  // Only the holder can write, and a candidate does not become that before its start is answered.
  if (identity_.is_candidate && unanswered_ != Unanswered::nothing) {
    note_setup_time(work().setup_resumed);
    answer_start();
  }
  const RequestId request{next_number_++};
  // It may throw, and then nothing is to wait for an answer.
  take_checkpoint(request);
  work().continuations.emplace(request, std::move(then));
}

void ChildStrand::take_checkpoint(RequestId request) {
  // The store would write it after the commit, over what the old instance has saved meanwhile.
  if (is_previewing()) {
    work_->early->checkpoint = request;
    return;
  }
  if (server()) return runner_->save_now(request);
  auto replies = std::exchange(work().checkpoint, {}).value_or(std::vector<action::Reply>());
  std::optional<Term> state = object_->save_state();
  if (!state) throw std::logic_error("a checkpoint needs save_state()");
  if (const auto cause = too_deep_to_share(measure(*state)))
    throw GenServer::Exit{unsupported_term(*cause)};
  act(action::Checkpoint{std::move(*state), std::move(replies), request});
}

void ChildStrand::save_checkpoint() {
  if (!wants_checkpoint() || state_ != State::running) return;
  guarded("save_state", [&] { take_checkpoint(); });
}

void ChildStrand::handle_flush(PauseStep step) {
  save_checkpoint();
  act(action::Flushed{step, runner_ && runner_->is_idle()});
}

void ChildStrand::handle_freeze(const event::Freeze& freeze) {
  // The state would show half of a suspended handler.
  if (freeze.takes_state && holds_messages()) {
    work().freeze = freeze.step;
    return;
  }
  save_checkpoint();
  if (state_ != State::running) return;
  guarded("save_state", [&] {
    std::optional<server_report::Contents> contents;
    std::optional<Term> state;
    if (freeze.takes_state && runner_) contents = runner_->prepare_handoff();
    else if (freeze.takes_state) state = object_->save_state();
    state_ = State::frozen;
    mailbox_.put_back(work().batch);
    const Term sent = contents ? tuple(contents->version, contents->state, contents->message_rows)
                               : state.value_or(Term());
    if (auto refusal = check_size(freeze.step, sent)) act(*std::move(refusal));
    else if (contents) act(action::ServerFrozen{freeze.step, *std::move(contents)});
    else act(action::Frozen{freeze.step, std::move(state)});
  });
}

void ChildStrand::handle_unfreeze() {
  if (work_) work_->freeze.reset();
  if (state_ == State::frozen) state_ = State::running;
}

void ChildStrand::handle_release(const event::Release& release) {
  if ((state_ != State::held && state_ != State::running) || !object_) return;
  const std::unique_ptr<EarlyStart> early = std::move(work().early);
  const bool has_begun = early || state_ == State::running;
  // While it is held, a crash ends the start, and does not make yet another object.
  state_ = State::held;
  guarded("load_state", [&] {
    const auto& state = release.state;
    if (!has_begun || (state && !(early && has_started_with(*early, *state)))) {
      if (early) start_again();
      return load(release);
    }
    if (state && server()) server()->take_rows(*state);
    if (early && early->checkpoint) take_checkpoint(*early->checkpoint);
    state_ = State::running;
    act(action::StateTaken{});
  });
}

void ChildStrand::load(const event::Release& release) {
  using Kind = event::Release::Kind;
  const bool activates = runner_ && dynamic_cast<Activated*>(object_.get()) != nullptr;
  if (release.kind != Kind::final && (is_suspended() || activates))
    work().early = std::make_unique<EarlyStart>(EarlyStart{{}, release.kind == Kind::preview});
  const auto note = [&](const std::optional<Term>& given) {
    if (!work().early) return;
    const Term state = given ? *given : object_->save_state().value_or(atom("nil"));
    work_->early->states.push_back(runner_ ? ServerLayer::comparable(state) : state);
  };
  note(release.state);
  if (runner_) runner_->activate(release.state);
  else if (release.state) object_->load_state(*release.state);
  // The old instance may have upgraded the stored state without saving it.
  if (release.state && !activates) note(std::nullopt);
  activate_in_test();
  state_ = State::running;
  unanswered_ = Unanswered::release;
  if (is_suspended()) work().setup_resumed = home_->now();
  else answer_start();
}

bool ChildStrand::has_started_with(const EarlyStart& early, const Term& state) const {
  // Its steps have built on the rows of the earlier record too.
  if (server() && server()->has_stepped()) return false;
  const Term now = runner_ ? ServerLayer::comparable(state) : state;
  return std::ranges::any_of(early.states,
                             [&](const Term& seen) { return detail::is_identical(seen, now); });
}

// The first object has served nobody, so all that waits is of its own making. Unless it is a
// server's, it ends without terminate(), which might save its outdated state.
void ChildStrand::start_again() {
  if (runner_) runner_->discard_object(atom("shutdown"));
  destroy_object();
  forget_requests();
  reset_process();
  work().checkpoint.reset();
  act(action::LeaveAll{});
  mailbox_.put_back(work_->batch);
  mailbox_.take_messages();
  if (!std::holds_alternative<GenServer::Ok>(make_object()))
    throw GenServer::Exit{atom("init_failed")};
}

void ChildStrand::handle_conflict(const Term& state) {
  if (state_ != State::running || !object_) return;
  const auto failure = try_callback("conflict", [&] {
    merged_ = true;
    if (server()) server()->may_change();
    object_->conflict(server() ? ServerLayer::state_in(state) : state);
    act(action::StateTaken{merged_});
  });
  if (failure) end(*failure, CallTerminate::yes);
  else if (runner_) runner_->finish_job();
}

void ChildStrand::handle_message(const Term& message, WallMs deadline) {
  if (message.is_tagged("$gen_call", 3) && message[1].is_tuple(2))
    return message[2].is_atom(kPreviewRequest) ? show_preview(message[1])
                                               : handle_call(message, deadline);
  if (runner_ && !runner_->begin_message(message)) return;
  if (message.is_tagged("$gen_cast", 2))
    return guarded("handle_cast", [&] { react(object_->handle_cast(message[1])); });
  if (message.is_tagged("system", 3))
    return message[2].is_atom("suspend") ? handle_suspend(message[1])
                                         : show_state(message[1], message[2]);
  if (message.is_tagged("DOWN", 5) && message[1].is_reference() &&
      work().monitors.erase(words_of(message[1])) == 0)
    return;  // demonitored
  guarded("handle_info", [&] { react(object_->handle_info(message)); });
}

void ChildStrand::handle_call(const Term& message, WallMs deadline) {
  guarded("handle_call", [&] {
    GenServer::From from{message[1]};
    ++work().calls;
    const std::size_t first_action = work_->actions.size();
    if (runner_) return runner_->serve(from, message[2], deadline);
    GenServer::CallReaction reaction = object_->handle_call(message[2], from);
    if (auto* reply = std::get_if<GenServer::Reply>(&reaction)) {
      if (reply->waits)
        return checkpoint(action::Reply{std::move(from.term), std::move(reply->value)});
      return act(action::Reply{std::move(from.term), std::move(reply->value)});
    }
    auto* stop = std::get_if<GenServer::Stop>(&reaction);
    if (!stop) return note_deferred(from.term, first_action);
    std::optional<action::Reply> last_reply;
    if (stop->reply) last_reply = action::Reply{from.term, std::move(*stop->reply)};
    end(std::move(stop->reason), CallTerminate::yes, std::move(last_reply));
  });
}

void ChildStrand::show_preview(const Term& from) {
  std::optional<Term> state;
  const auto failure = try_callback("save_state", [&] { state = object_->save_state(); });
  if (failure || (state && check_size(PauseStep::none, *state)))
    return act(action::Reply{from, binary("the state cannot be sent")});
  act(action::Previewed{from, state ? tuple(*state) : Term()});
}

// As in OTP, a failure goes to the caller and leaves the child running.
void ChildStrand::show_state(const Term& from, const Term& request) {
  std::optional<Term> state;
  const auto failure = try_callback("save_state", [&] {
    if (object_) state = object_->save_state();
  });
  if (failure) {
    const Term reason = tuple(atom("callback_failed"), tuple(worker_.module, atom("save_state")),
                              tuple(atom("error"), *failure));
    return act(action::Reply{from, tuple(atom("error"), reason)});
  }
  if (!state)
    state = is_actor_ || server() ? atom("nil") : tuple(atom("cpp"), binary(class_name()));
  act(action::ShowState{from, *std::move(state), request.is_atom("get_status")});
}

void ChildStrand::handle_suspend(const Term& from) {
  mailbox_.suspend_if_asked();
  act(action::Reply{from, atom("ok")});
}

// A call that the callback has passed on is answered by somebody else, unseen from here.
void ChildStrand::note_deferred(const Term& from, std::size_t first_action) {
  const auto actions = std::span(work_->actions).subspan(first_action);
  const auto answers = [&](const ChildAction& any) {
    const auto* const reply = std::get_if<action::Reply>(&any);
    return reply != nullptr && reply->from == from;
  };
  const auto carries_from = [&](const auto* sent) {
    return sent != nullptr && sent->to != pid() && mentions(sent->message, from, kMentionDepth);
  };
  const auto passes_on = [&](const ChildAction& any) {
    return carries_from(std::get_if<action::Send>(&any)) ||
           carries_from(std::get_if<action::Cast>(&any));
  };
  if (std::ranges::any_of(actions, answers)) return;
  act(action::Defer{from, std::ranges::any_of(actions, passes_on)});
}

void ChildStrand::react(GenServer::Reaction reaction) {
  auto* const stop = std::get_if<GenServer::Stop>(&reaction);
  if (stop && server()) server()->handler_stops(std::move(stop->reason));
  else if (stop) end(std::move(stop->reason), CallTerminate::yes);
}

void ChildStrand::handle_timer(RequestId id) {
  const auto timer = work().timers.find(id);
  if (timer == work().timers.end()) return handle_answer(id, {true, {}});  // awaited or cancelled
  const PendingTimer fired = std::move(timer->second);
  work().timers.erase(timer);
  if (fired.to) return act(action::Send{*fired.to, fired.message});
  if (server()) server()->set_message(fired.message);
  guarded("handle_info", [&] { react(object_->handle_info(fired.message)); });
}

void ChildStrand::handle_answer(RequestId request, const Answer& answer) {
  const auto found = work().continuations.find(request);
  if (found == work().continuations.end()) return;
  const GenServer::Continuation then = std::move(found->second);
  work().continuations.erase(found);
  if (server() && !is_suspended()) server()->may_change();
  guarded("a continuation", [&] {
    then(answer);
    object_->continued();
  });
}

// In gen_server's order: terminate(), the reply of a {stop, Reason, Reply, State}, the exit.
void ChildStrand::end(Term reason, CallTerminate call_terminate,
                      std::optional<action::Reply> last_reply) {
  if (state_ == State::ended) return;
  const bool is_starting = state_ < State::running || unanswered_ != Unanswered::nothing;
  state_ = State::ended;
  if (unanswered_ == Unanswered::init)
    act(action::InitDone{action::InitDone::Result::error, reason});
  unanswered_ = Unanswered::nothing;
  if (runner_) runner_->close();
  streams_.cancel();
  if (mailbox_.is_closed()) return;  // a kill gives no time to terminate
  if (call_terminate == CallTerminate::yes) reason = terminate_object(reason).value_or(reason);
  if (runner_) runner_->log_end(reason, is_starting);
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

RequestId ChildStrand::await(GenServer::Continuation then) {
  const RequestId request{next_number_++};
  work().continuations.emplace(request, std::move(then));
  return request;
}

void ChildStrand::forget_requests(RequestId first) {
  auto& continuations = work().continuations;
  continuations.erase(continuations.lower_bound(first), continuations.end());
}

bool ChildStrand::expects_messages() const {
  return has_contacts_ || open_requests() > 0 ||
         (work_ && (!work_->timers.empty() || !work_->monitors.empty()));
}

void ChildStrand::reset_process() {
  for (const auto& [timer, pending] : std::exchange(work().timers, {}))
    act(action::CancelTimer{timer});
  work_->monitors.clear();
  if (trapping_) trap_exit(false);
}

std::function<void(Term)> ChildStrand::when_done(GenServer::Continuation then) {
  return [home = home_, child = weak_from_this(), request = await(std::move(then))](Term value) {
    home->add_done({child, request, std::move(value)});
  };
}

GenServer::Timer ChildStrand::start_timer(Duration delay, std::optional<Term> to, Term message) {
  const std::uint64_t number = next_number_++;
  work().timers.emplace(RequestId{number}, PendingTimer{std::move(to), std::move(message)});
  act(action::StartTimer{RequestId{number}, delay});
  return {number};
}

bool ChildStrand::cancel_timer(GenServer::Timer timer) {
  if (work().timers.erase(RequestId{timer.id}) == 0) return false;
  act(action::CancelTimer{RequestId{timer.id}});
  return true;
}

Term ChildStrand::monitor(const Term& target) {
  Term reference = make_ref();
  work().monitors.insert(words_of(reference));
  act(action::Monitor{target, reference});
  return reference;
}

void ChildStrand::demonitor(const Term& reference) {
  if (!reference.is_reference() || work().monitors.erase(words_of(reference)) == 0) return;
  act(action::Demonitor{reference});
}

void ChildStrand::trap_exit(bool trap) {
  trapping_ = trap;
  act(action::TrapExits{trap});
}

// ---- names -----------------------------------------------------------------------------------

std::string ChildStrand::class_name() const {
  const std::type_info* const type = class_;
  return type != nullptr ? type_name(*type) : "";
}

std::string ChildStrand::describe(const char* callback) const {
  std::string text = "the code of the C++ child " + std::string(worker_.module.atom_name());
  if (const std::string name = class_name(); !name.empty()) text += " (class " + name + ")";
  text += std::string(", in ") + callback;
  if (!child().supervisor.is_atom()) return text;
  return text + ", as child " + to_text(child().id, 200) + " of " +
         to_text(child().supervisor, 100);
}

std::string ChildStrand::log_prefix() const {
  std::string text = "native child " + to_text(pid());
  if (!worker_.name.is_nil()) text += " " + to_text(worker_.name);
  return text + " (" + to_text(worker_.module) + ")";
}

std::vector<std::pair<LogLevel, std::string>> ChildStrand::unlogged_lines() const {
  std::vector<std::pair<LogLevel, std::string>> lines;
  if (!work_) return lines;
  for (const ChildAction& any : work_->actions)
    if (const auto* const line = std::get_if<action::Log>(&any))
      lines.emplace_back(line->level, log_prefix() + ": " + line->text);
  return lines;
}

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
