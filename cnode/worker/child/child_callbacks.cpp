// What a child's strand does with each event, and the services that keep something on the strand.

#include <array>
#include <cstdlib>
#include <stdexcept>
#include <typeinfo>

#include <algorithm>
#include "otp/node/identity.h"
#include "otp/term/extent.h"
#include "supervisorring/actor_base.h"
#include "supervisorring/external_format.h"
#include "worker/child/child_strand.h"
#include "worker/threads/running_child.h"

namespace supervisorring {
namespace {

using Event = ChildEvent::Kind;
using Action = ChildAction::Kind;

const Term kOk = atom("ok");

Term cpp_exception(const char* what) { return tuple(atom("cpp_exception"), binary(what)); }

// REQUIRES: an exception is being handled.
Term reason_of_exception() {
  try {
    throw;
  } catch (const GenServer::Exit& exit) {
    return exit.reason;
  } catch (const std::exception& exception) {
    return cpp_exception(exception.what());
  } catch (...) { return cpp_exception("not a std::exception"); }
}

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

// Runs user code; an exception is the child's exit reason.
template <class Callback>
void ChildStrand::guarded(const char* name, Callback&& callback) {
  try {
    const RunningChild::Callback running(name);
    callback();
  } catch (...) { crash(reason_of_exception()); }
}

std::optional<Term> ChildStrand::try_callback(const char* name,
                                              const std::function<void()>& callback) {
  try {
    const RunningChild::Callback running(name);
    callback();
    return std::nullopt;
  } catch (...) { return reason_of_exception(); }
}

void ChildStrand::crash(Term reason) {
  if (unanswered_ != Unanswered::nothing) return end(std::move(reason), CallTerminate::no);
  if (server_ && state_ == State::running && !server_->is_stopping()) recover_server(reason);
  else end(std::move(reason), CallTerminate::yes);
}

void ChildStrand::dispatch(ChildEvent& event) {
  switch (event.kind) {
    case Event::message:
      return handle_message(event.term, WallMs{static_cast<std::int64_t>(event.number)});
    case Event::timer_fired: return handle_timer(event.number);
    case Event::answer_ok: return handle_answer(event.number, true, event.term);
    case Event::answer_error: return handle_answer(event.number, false, event.term);
    case Event::flush:
      save_checkpoint();
      return act({Action::flushed, {}, Term::boolean(is_idle_server()), event.number});
    case Event::stop: return handed_off_ = event.number == 1, handle_stop(event.term);
    case Event::stop_when_saved: return server_->stop(event.term);
    case Event::freeze: return handle_freeze(event.number, !event.term.is_atom("no_state"));
    case Event::unfreeze: return handle_unfreeze();
    case Event::crash: return crash(event.term);
    case Event::abort: return end(event.term, CallTerminate::yes);
    case Event::release: return handle_release(event.term);
    case Event::conflict: return handle_conflict(event.term);
  }
}

GenServer::InitResult ChildStrand::make_object() {
  object_ = (*worker_.make)();
  if (!object_) throw GenServer::Exit{cpp_exception("the factory gave no object")};
  object_->strand_ = this;
  const GenServer& object = *object_;
  class_ = &typeid(object);
  if (state_ == State::fresh) is_actor_ = dynamic_cast<const ActorBase*>(&object) != nullptr;
  if (server_) server_->open_posts();
  return object_->init(worker_.argument);
}

void ChildStrand::handle_init() {
  const auto failed = [this](Term reason) {
    act({Action::init_done, {}, tuple(atom("error"), reason)});
    end(std::move(reason), CallTerminate::no);
  };
  try {
    const RunningChild::Callback running("init");
    GenServer::InitResult result = make_object();
    if (auto* stop = std::get_if<GenServer::Stop>(&result)) return failed(std::move(stop->reason));
    if (std::holds_alternative<GenServer::Ignore>(result)) {
      act({Action::init_done, {}, atom("ignore")});
      return end(atom("normal"), CallTerminate::no);
    }
    if (identity_.is_server)
      server_ = std::make_unique<ServerLayer>(*this, std::exchange(work().posts, {}));
    if (server_ && !identity_.held) server_->activate(*object_, Term()), report_server();
    else if (!identity_.held) activate_in_test();
    state_ = identity_.held ? State::held : State::running;
    unanswered_ = Unanswered::init;
    // A held child needs its state before setup() goes on, so its release waits instead.
    if (identity_.held || !is_suspended()) answer_start();
  } catch (...) { failed(reason_of_exception()); }
}

void ChildStrand::answer_start() {
  if (unanswered_ == Unanswered::init) act({Action::init_done, {}, kOk});
  if (unanswered_ == Unanswered::release) act({Action::done, {}, Term::boolean(true)});
  unanswered_ = Unanswered::nothing;
}

// A candidate cannot write yet, so a change by its setup() counts as one by activate().
void ChildStrand::continue_start() {
  if (is_suspended()) return;
  if (server_ && identity_.is_candidate)
    guarded("save_state", [&] { server_->finish_setup(*object_), report_server(); });
  answer_start();
  if (server_ && !identity_.is_candidate) finish_server_job();
}

// Only the holder can write, and a candidate does not become that before its start is answered.
void ChildStrand::before_awaited_checkpoint() {
  if (identity_.is_candidate) answer_start();
}

// As a gen_server, a child that traps exits first handles the messages that came before the stop.
void ChildStrand::handle_stop(const Term& reason) {
  const bool waits = trapping_ && state_ == State::running;
  if (!waits) return end(reason, CallTerminate::yes);
  std::lock_guard lock(mutex_);
  blocks_ = 0;
  ++mailbox_count_;
  mailbox_.push_back({server_ ? Event::stop_when_saved : Event::stop, 0, 0, reason});
  trapping_ = false;  // the second time it ends
}

void ChildStrand::reply(const Term& from, Term value) {
  if (server_) server_->reply(from, std::move(value));
  else act({Action::reply, from, std::move(value)});
}

void ChildStrand::before_coroutine() {
  if (wants_checkpoint()) act(take_checkpoint());
}

void ChildStrand::checkpoint(std::optional<Term> reply) {
  if (server_) {
    if (reply) server_->reply((*reply)[0], (*reply)[1]);
    return server_->force_save();
  }
  auto& replies = work().checkpoint;
  if (!replies) replies.emplace();
  if (reply) replies->push_back(std::move(*reply));
}

ChildAction ChildStrand::take_checkpoint() {
  if (server_) {
    server_->force_save();
    server_->step(*object_);
    return {Action::server_report, {}, server_->take_report()};
  }
  std::vector<Term> replies = std::exchange(work().checkpoint, {}).value_or(std::vector<Term>());
  std::optional<Term> state = object_->save_state();
  if (!state) throw std::logic_error("a checkpoint needs save_state()");
  if (const auto cause = too_deep_to_share(measure(*state)))
    throw GenServer::Exit{unsupported_term(*cause)};
  return {Action::checkpoint, {}, tuple(std::move(*state), Term::list(std::move(replies)))};
}

void ChildStrand::save_checkpoint() {
  if (!wants_checkpoint() || state_ != State::running) return;
  guarded("save_state", [&] { act(take_checkpoint()); });
}

void ChildStrand::handle_freeze(std::uint64_t request, bool with_state) {
  if (with_state && holds_messages()) return void(work().freeze = request);
  save_checkpoint();
  if (state_ != State::running) return;
  guarded("save_state", [&] {
    if (server_ && with_state) server_->prepare_handoff(), report_server();
    std::optional<Term> state = !with_state ? std::nullopt
                                : server_   ? server_->last_good()
                                            : object_->save_state();
    state_ = State::frozen;
    put_back_batch();
    Term taken = state ? tuple(*state) : Term();
    const std::size_t size =
        state && state->is_binary() ? state->bytes().size() : external_form(taken).size();
    if (size > kLargestState)
      taken = binary("save_state() gives " + std::to_string(size) + " bytes, the limit is " +
                     std::to_string(kLargestState));
    act({Action::frozen, {}, std::move(taken), request});
  });
}

void ChildStrand::handle_unfreeze() {
  if (work_) work_->freeze.reset();
  if (state_ == State::frozen) state_ = State::running;
}

void ChildStrand::handle_release(const Term& state) {
  if ((state_ != State::held && state_ != State::running) || !object_) return;
  guarded("load_state", [&] {
    // A candidate may get a second state, and no object is activated twice.
    if (server_ && std::exchange(state_, State::held) == State::running &&
        dynamic_cast<Activated*>(object_.get()) != nullptr) {
      discard_server_object(atom("shutdown"));
      if (!std::holds_alternative<GenServer::Ok>(make_object()))
        throw GenServer::Exit{atom("init_failed")};
    }
    if (server_) server_->activate(*object_, state), report_server();
    else if (state.is_tuple(1)) object_->load_state(state[0]);
    activate_in_test();
    state_ = State::running;
    unanswered_ = Unanswered::release;
    if (!is_suspended()) answer_start();
  });
}

void ChildStrand::handle_conflict(const Term& state) {
  if (state_ != State::running || !object_) return;
  const auto failure = try_callback("conflict", [&] {
    merged_ = true;
    if (server_) server_->may_change();
    object_->conflict(server_ ? ServerLayer::state_in(state[0]) : state[0]);
    act({Action::done, {}, Term::boolean(merged_)});
  });
  if (failure) end(*failure, CallTerminate::yes);
  else if (server_) finish_server_job();
}

void ChildStrand::handle_message(const Term& message, WallMs deadline) {
  if (message.is_tagged("$gen_call", 3) && message[1].is_tuple(2))
    return handle_call(message, deadline);
  if (server_ && message.is_tagged("$gen_cast", 2)) {
    if (message[1].is_atom("$passivate"))
      return server_->stop(tuple(atom("shutdown"), atom("passivated")));
    server_->begin_cast();
  }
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
    if (server_) return serve(from, message[2], deadline);
    GenServer::CallReaction reaction = object_->handle_call(message[2], from);
    if (auto* reply = std::get_if<GenServer::Reply>(&reaction)) {
      if (reply->waits) return checkpoint(tuple(std::move(from.term), std::move(reply->value)));
      return act({Action::reply, std::move(from.term), std::move(reply->value)});
    }
    auto* stop = std::get_if<GenServer::Stop>(&reaction);
    if (!stop) return note_deferred(from.term, first_action);
    std::optional<ChildAction> last_reply;
    if (stop->reply) last_reply = ChildAction{Action::reply, from.term, std::move(*stop->reply)};
    end(std::move(stop->reason), CallTerminate::yes, std::move(last_reply));
  });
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
    return act({Action::reply, from, tuple(atom("error"), reason)});
  }
  if (!state) state = is_actor_ || server_ ? atom("nil") : tuple(atom("cpp"), binary(class_name()));
  act({Action::show_state, from, *std::move(state), request.is_atom("get_status") ? 1U : 0U});
}

// A resume or a handoff may have overtaken the message.
void ChildStrand::handle_suspend(const Term& from) {
  {
    const std::lock_guard lock(mutex_);
    if (is_blocked(suspend_asked)) block(suspended);
  }
  act({Action::reply, from, kOk});
}

// A call that the callback has passed on is answered by somebody else, unseen from here.
void ChildStrand::note_deferred(const Term& from, std::size_t first_action) {
  const auto actions = std::span(work_->actions).subspan(first_action);
  const auto answers = [&](const ChildAction& action) {
    return action.kind == Action::reply && action.to == from;
  };
  const auto passes_on = [&](const ChildAction& action) {
    return (action.kind == Action::send || action.kind == Action::cast) && action.to != pid() &&
           mentions(action.term, from, kMentionDepth);
  };
  if (std::ranges::any_of(actions, answers)) return;
  act({Action::deferred, from, {}, std::ranges::any_of(actions, passes_on) ? 1U : 0U});
}

void ChildStrand::react(GenServer::Reaction reaction) {
  auto* const stop = std::get_if<GenServer::Stop>(&reaction);
  if (stop && server_) server_->stop(std::move(stop->reason));
  else if (stop) end(std::move(stop->reason), CallTerminate::yes);
}

void ChildStrand::handle_timer(std::uint64_t number) {
  const auto timer = work().timers.find(number);
  if (timer == work().timers.end()) return handle_answer(number, true, {});  // awaited or cancelled
  const PendingTimer fired = std::move(timer->second);
  work().timers.erase(timer);
  if (fired.to) return act({Action::send, *fired.to, fired.message});
  guarded("handle_info", [&] { react(object_->handle_info(fired.message)); });
}

void ChildStrand::handle_answer(std::uint64_t number, bool ok, const Term& value) {
  const auto found = work().continuations.find(number);
  if (found == work().continuations.end()) return;
  const GenServer::Continuation then = std::move(found->second);
  work().continuations.erase(found);
  if (server_ && !is_suspended()) server_->may_change();
  guarded("a continuation", [&] {
    then({ok, value});
    object_->continued();
  });
}

// In gen_server's order: terminate(), the reply of a {stop, Reason, Reply, State}, the exit.
void ChildStrand::end(Term reason, CallTerminate call_terminate,
                      std::optional<ChildAction> last_reply) {
  if (state_ == State::ended) return;
  state_ = State::ended;
  if (unanswered_ == Unanswered::init) act({Action::init_done, {}, tuple(atom("error"), reason)});
  unanswered_ = Unanswered::nothing;
  if (server_) server_->close_posts();
  cancel_streams();
  if (dead_.load(std::memory_order_acquire)) return;  // a kill gives no time to terminate
  if (object_ && call_terminate == CallTerminate::yes) {
    try {
      const RunningChild::Callback running("terminate");
      if (is_actor_) actor()->cancel();
      object_->terminate(reason);
    } catch (...) { reason = reason_of_exception(); }
  }
  if (last_reply) act(std::move(*last_reply));
  act({Action::end, {}, std::move(reason)});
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

void ChildStrand::request(ChildAction action, GenServer::Continuation then) {
  action.number = next_number_++;
  work().continuations.emplace(action.number, std::move(then));
  act(std::move(action));
}

std::function<void(Term)> ChildStrand::when_done(GenServer::Continuation then) {
  const std::uint64_t number = next_number_++;
  work().continuations.emplace(number, std::move(then));
  return [home = home_, child = weak_from_this(), number](Term value) {
    home->add_done({child, number, std::move(value)});
  };
}

GenServer::Timer ChildStrand::start_timer(Duration delay, std::optional<Term> to, Term message) {
  const std::uint64_t number = next_number_++;
  work().timers.emplace(number, PendingTimer{std::move(to), std::move(message)});
  act({Action::start_timer, {}, {}, number, delay});
  return {number};
}

bool ChildStrand::cancel_timer(GenServer::Timer timer) {
  if (work().timers.erase(timer.id) == 0) return false;
  act({Action::cancel_timer, {}, {}, timer.id});
  return true;
}

Term ChildStrand::monitor(const Term& target) {
  Term reference = make_ref();
  work().monitors.insert(words_of(reference));
  act({Action::monitor, target, reference});
  return reference;
}

void ChildStrand::demonitor(const Term& reference) {
  if (!reference.is_reference() || work().monitors.erase(words_of(reference)) == 0) return;
  act({Action::demonitor, {}, reference});
}

void ChildStrand::trap_exit(bool trap) {
  trapping_ = trap;
  act({Action::trap_exit, {}, {}, trap ? 1u : 0u});
}

}  // namespace supervisorring
