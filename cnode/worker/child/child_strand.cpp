#include "worker/child/child_strand.h"

#include <cxxabi.h>
#include <algorithm>
#include <array>
#include <cstdlib>
#include <iterator>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <typeinfo>
#include <utility>

#include "otp/node/identity.h"
#include "otp/term/extent.h"
#include "supervisorring/actor_base.h"
#include "supervisorring/external_format.h"
#include "worker/child/open_stream.h"
#include "worker/threads/running_child.h"

namespace supervisorring {

namespace {

constexpr std::size_t kKeptEvents = 4 * kEventsPerTurn;  // a batch keeps no more room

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

std::size_t approximate_size(const Term& term) {
  constexpr std::size_t kMost = 64;
  struct {
    const Term* next;
    const Term* end;
  } runs[1 + kMost];  // a part adds one at most
  runs[0] = {&term, &term + 1};
  std::size_t known = 1, looked_at = 0, bytes = 0;
  const auto add = [&](const Term* terms, std::size_t count) {
    runs[known++] = {terms, terms + count};
    bytes += count * sizeof(Term);
  };
  for (std::size_t run = 0; run < known; ++run) {
    for (const Term* part = runs[run].next; part != runs[run].end; ++part) {
      if (looked_at++ == kMost) return bytes;
      bytes += sizeof(Term);
      switch (part->type()) {
        case TermType::tuple:
        case TermType::list: add(part->elements().data(), part->size()); break;
        // Keys and values lie one after the other
        case TermType::map: add(&part->pairs().data()->first, 2 * part->size()); break;
        case TermType::bitstring:
        case TermType::fun:
        case TermType::record: bytes += part->bytes().size(); break;
        case TermType::big_integer: bytes += part->magnitude().size(); break;
        default: break;
      }
    }
  }
  return bytes;
}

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
  return is_suspended() || (server_ && server_->is_stopping());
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
      child->push({ChildEvent::Kind::answer_ok, 0, each.number, std::move(each.value)});
}

ChildStrand::ChildStrand(std::shared_ptr<StrandHome> home, Worker worker, Identity identity)
    : home_(std::move(home)), worker_(std::move(worker)), identity_(std::move(identity)) {}

// ---- the node's thread ----------------------------------------------------------------------

void ChildStrand::wake(std::unique_lock<SmallMutex> lock) {
  const bool idle = !scheduled_;
  scheduled_ = true;
  lock.unlock();
  if (idle) home_->pool.schedule(shared_from_this());
}

void ChildStrand::begin() { wake(std::unique_lock(mutex_)); }

bool ChildStrand::push(ChildEvent&& event) {
  event.size = static_cast<std::uint32_t>(
      std::min<std::size_t>(approximate_size(event.term), kMostMessageCost));
  std::unique_lock lock(mutex_);
  // The child itself has asked for answers and timers
  const bool from_outside = event.kind == ChildEvent::Kind::message;
  if (from_outside &&
      (mailbox_count_ >= kMaxMailboxMessages || mailbox_bytes_ + event.size > kMaxMailboxBytes))
    return false;
  ++mailbox_count_;
  mailbox_bytes_ += event.size;
  mailbox_.push_back(std::move(event));
  wake(std::move(lock));
  return true;
}

void ChildStrand::push_urgent(ChildEvent event) {
  // A callback may be waiting for a consumer.
  if (event.kind == ChildEvent::Kind::stop) cancel_streams();
  std::unique_lock lock(mutex_);
  urgent_.push_back(std::move(event));
  urgent_pending_.store(true, std::memory_order_release);
  wake(std::move(lock));
}

void ChildStrand::kill() {
  std::unique_lock lock(mutex_);
  dead_.store(true, std::memory_order_release);
  wake(std::move(lock));
  cancel_streams();
}

void ChildStrand::unblock(std::uint8_t blocks) {
  std::unique_lock lock(mutex_);
  if ((blocks_.fetch_and(static_cast<std::uint8_t>(~blocks)) & blocks) != 0) wake(std::move(lock));
}

void ChildStrand::act_now(ChildAction action) {
  {
    const std::lock_guard lock(mutex_);
    if (dead_.load(std::memory_order_acquire)) return;
    outbox_.push_back(std::move(action));
    if (outbox_.size() > 1) return;
  }
  const std::lock_guard lock(home_->mutex);
  if (!home_->over) home_->pool.add_ready(identity_.pid);
}

std::vector<ChildAction> ChildStrand::take_actions(std::vector<ChildAction> room) {
  std::lock_guard lock(mutex_);
  return std::exchange(outbox_, std::move(room));
}

std::vector<ChildEvent> ChildStrand::take_mailbox() {
  std::lock_guard lock(mutex_);
  mailbox_count_ = 0;
  mailbox_bytes_ = 0;
  return std::exchange(mailbox_, {});
}

bool ChildStrand::is_scheduled() {
  const std::lock_guard lock(mutex_);
  return scheduled_;
}

std::size_t ChildStrand::queue_length() {
  const std::lock_guard lock(mutex_);
  return mailbox_count_ - std::min<std::uint32_t>(mailbox_count_, begun_.load());
}

// No other thread has `work_` while no turn is scheduled.
std::optional<std::vector<Term>> ChildStrand::waiting_messages() {
  const std::lock_guard lock(mutex_);
  if (scheduled_ && mailbox_count_ > begun_.load() + mailbox_.size()) return std::nullopt;
  std::vector<Term> messages;
  const auto add = [&messages](const auto& events) {
    for (const ChildEvent& event : events)
      if (event.kind == ChildEvent::Kind::message) messages.push_back(event.term);
  };
  if (!scheduled_ && work_) {
    add(work_->postponed);
    add(std::span(work_->batch).subspan(work_->batch_next));
  }
  add(mailbox_);
  return messages;
}

// ---- the strand -----------------------------------------------------------------------------

Strand::Next ChildStrand::run_turn() {
  struct Running {
    explicit Running(ChildStrand* child) { running_ = child; }
    ~Running() { running_ = nullptr; }
  } running(this);
  const RunningChild::Turn turn(*this);
  int handled = 0;
  if (!dead_.load(std::memory_order_acquire)) {
    if (state_ == State::fresh) handle_init();
    if (urgent_pending_.load(std::memory_order_acquire)) handle_urgent();
    handled = handle_mailbox();
    save_checkpoint();
  }
  if (state_ == State::ended && (object_ || server_)) {
    if (server_) server_->drop_effects();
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
  while (state_ == State::running && handled < kEventsPerTurn &&
         !dead_.load(std::memory_order_acquire)) {
    if (urgent_pending_.load(std::memory_order_acquire)) {
      handle_urgent();
      continue;
    }
    if (is_blocked(congested | suspended)) break;
    std::optional<ChildEvent> event = next_event();
    if (!event) break;
    if (server_ && handled > 0) hand_over_actions();
    work_->handled_bytes += event->size;
    if (handled++ == 0) began = std::chrono::steady_clock::now();
    begun_.store(static_cast<std::uint16_t>(handled), std::memory_order_relaxed);
    dispatch(*event);
    if (unanswered_ != Unanswered::nothing) continue_start();
    else if (server_ && event->kind != ChildEvent::Kind::flush) finish_server_job();
    if (work_->freeze && !holds_messages()) handle_freeze(*std::exchange(work_->freeze, {}), true);
  }
  if (work_ && work_->calls > 0)
    home_->calls.add(std::exchange(work_->calls, 0u),
                     (std::chrono::steady_clock::now() - began) / handled);
  return handled;
}

std::optional<ChildEvent> ChildStrand::next_event() {
  const bool holds = holds_messages();
  if (!holds && work_ && !work_->postponed.empty()) {
    ChildEvent event = std::move(work_->postponed.front());
    work_->postponed.pop_front();
    return event;
  }
  while ((work_ && work_->batch_next < work_->batch.size()) || take_batch()) {
    ChildEvent& event = work_->batch[work_->batch_next++];
    if (!holds || (is_suspended() && is_answer(event))) return std::move(event);
    work_->postponed.push_back(std::move(event));
  }
  return std::nullopt;
}

// REQUIRES: mutex_ is held.
bool ChildStrand::has_event() const {
  if (is_blocked(congested | suspended)) return false;
  if (!mailbox_.empty()) return true;
  return work_ && (work_->batch_next < work_->batch.size() ||
                   (!work_->postponed.empty() && !holds_messages()));
}

// A timer that a handler awaits has a continuation.
bool ChildStrand::is_answer(const ChildEvent& event) const {
  using Kind = ChildEvent::Kind;
  return event.kind == Kind::answer_ok || event.kind == Kind::answer_error ||
         (event.kind == Kind::timer_fired && work_->continuations.contains(event.number));
}

// False: nothing waits.
bool ChildStrand::take_batch() {
  if (work_) {
    work_->batch.clear();
    if (work_->batch.capacity() > kKeptEvents) work_->batch = {};
    work_->batch_next = 0;
  }
  std::lock_guard lock(mutex_);
  if (mailbox_.empty()) return false;
  work().batch.swap(mailbox_);
  return true;
}

void ChildStrand::handle_urgent() {
  std::vector<ChildEvent> urgent;
  {
    std::lock_guard lock(mutex_);
    urgent.swap(urgent_);
    urgent_pending_.store(false, std::memory_order_release);
  }
  for (ChildEvent& event : urgent) {
    if (state_ == State::ended || dead_.load(std::memory_order_acquire)) return;
    dispatch(event);
  }
}

// Before the messages that came since.
void ChildStrand::put_back_batch() {
  if (!work_) return;
  std::lock_guard lock(mutex_);
  mailbox_.insert(mailbox_.begin(),
                  std::make_move_iterator(work_->batch.begin() +
                                          static_cast<std::ptrdiff_t>(work_->batch_next)),
                  std::make_move_iterator(work_->batch.end()));
  mailbox_.insert(mailbox_.begin(), std::make_move_iterator(work_->postponed.begin()),
                  std::make_move_iterator(work_->postponed.end()));
  work_->postponed.clear();
  work_->batch.clear();
  work_->batch_next = 0;
}

// Hands over what the turn wants done, and says whether there is more to handle.
Strand::Next ChildStrand::finish_turn(int handled) {
  bool was_empty = false;
  bool more = false;
  bool dead = false;
  std::vector<ChildEvent> dropped;
  std::unique_ptr<Work> unused;
  {
    std::lock_guard lock(mutex_);
    // kill() sets it under this mutex: from here on it schedules another turn
    dead = dead_.load(std::memory_order_acquire);
    if (!dead) {
      if (work_) {
        auto& actions = work_->actions;
        mailbox_count_ -= std::min(mailbox_count_, static_cast<std::uint32_t>(handled));
        begun_.store(0, std::memory_order_relaxed);
        mailbox_bytes_ -= std::min(mailbox_bytes_, std::exchange(work_->handled_bytes, 0));
        was_empty = outbox_.empty() && !actions.empty();
        if (outbox_.empty()) outbox_.swap(actions);
        else
          outbox_.insert(outbox_.end(), std::make_move_iterator(actions.begin()),
                         std::make_move_iterator(actions.end()));
        actions.clear();  // here: once scheduled_ is false another thread may have the next turn
        if (handled == 0 && work_->idle()) unused = std::move(work_);
      }
      if (state_ == State::ended) dropped.swap(mailbox_);
      else more = !urgent_.empty() || (state_ == State::running && has_event());
      scheduled_ = more;
    }
  }
  if (dead) {
    clean_up();  // the last turn: scheduled_ stays true
    return Next::idle;
  }
  if (was_empty) home_->pool.add_ready(identity_.pid);
  return more ? Next::again : Next::idle;
}

void ChildStrand::destroy_object() {
  const RunningChild::Callback callback("its destructor");
  if (actor() != nullptr) actor()->cancel();
  object_.reset();
}

void ChildStrand::clean_up() {
  std::vector<ChildEvent> dropped;
  std::vector<ChildEvent> dropped_urgent;
  std::vector<ChildAction> dropped_actions;
  destroy_object();
  server_.reset();
  work_.reset();
  state_ = State::ended;
  {
    std::lock_guard lock(mutex_);
    dropped.swap(mailbox_);
    dropped_urgent.swap(urgent_);
    dropped_actions.swap(outbox_);
  }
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
    case Event::saved: return run_effects(event.number);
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
      server_ = std::make_unique<ServerLayer>(*this, std::exchange(work().posts, {}),
                                              std::exchange(work().effects, {}));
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
  if (server_) server_->set_message(message);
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
  if (stop && server_) server_->handler_stops(std::move(stop->reason));
  else if (stop) end(std::move(stop->reason), CallTerminate::yes);
}

void ChildStrand::handle_timer(std::uint64_t number) {
  const auto timer = work().timers.find(number);
  if (timer == work().timers.end()) return handle_answer(number, true, {});  // awaited or cancelled
  const PendingTimer fired = std::move(timer->second);
  work().timers.erase(timer);
  if (fired.to) return act({Action::send, *fired.to, fired.message});
  if (server_) server_->set_message(fired.message);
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
  const bool is_starting = state_ < State::running || unanswered_ != Unanswered::nothing;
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
  if (identity_.is_server) log_end_of_server(reason, is_starting);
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

// ---- names -----------------------------------------------------------------------------------

std::string ChildStrand::class_name() const {
  const std::type_info* const type = class_;
  if (type == nullptr) return "";
  const std::unique_ptr<char, void (*)(void*)> name(
      abi::__cxa_demangle(type->name(), nullptr, nullptr, nullptr), std::free);
  return name ? name.get() : type->name();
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

std::string ChildStrand::server_name() const {
  return "server " + to_text(child().id, 200) + " of " + to_text(child().supervisor, 100);
}

void ChildStrand::log(GenServer::Severity severity, const std::string& text) {
  act({Action::log, {}, binary(text), static_cast<std::uint64_t>(severity)});
}

std::vector<std::pair<LogLevel, std::string>> ChildStrand::unlogged_lines() const {
  std::vector<std::pair<LogLevel, std::string>> lines;
  if (!work_) return lines;
  for (const ChildAction& action : work_->actions)
    if (action.kind == ChildAction::Kind::log)
      lines.emplace_back(static_cast<LogLevel>(action.number),
                         log_prefix() + ": " + std::string(action.term.bytes()));
  return lines;
}

// ---- servers ---------------------------------------------------------------------------------

void ChildStrand::serve(const GenServer::From& from, const Term& request, WallMs deadline) {
  const std::optional<Term> admitted = server_->begin_call(from.term, request, deadline);
  if (!admitted) return;
  server_->set_message(*admitted);
  if (is_from_dispatcher(request)) {
    const Term job = server_->serve_dispatcher(*admitted);
    if (job.is_nil()) return;
    server_->set_message(job[1]);
    return react(job[0].is_atom("cast") ? object_->handle_cast(job[1])
                                        : object_->handle_info(job[1]));
  }
  GenServer::CallReaction reaction = object_->handle_call(*admitted, from);
  if (auto* reply = std::get_if<GenServer::Reply>(&reaction)) {
    server_->reply(from.term, std::move(reply->value));
  } else if (auto* stop = std::get_if<GenServer::Stop>(&reaction)) {
    if (stop->reply) server_->reply(from.term, std::move(*stop->reply));
    server_->handler_stops(std::move(stop->reason));
  }
}

// Continuations of earlier handlers can run while this one is suspended.
void ChildStrand::note_handler(bool only_reads, bool is_coroutine) {
  if (!server_) return;
  if (only_reads && (!is_coroutine || work().continuations.empty())) server_->only_reads();
  else server_->may_change();
}

bool ChildStrand::post(const Term& operation) {
  if (home_->on_post) home_->on_post(operation);
  else if (server_ && server_->may_post()) return server_->post(operation);
  else if (identity_.is_server && state_ == State::fresh) work().posts.push_back(operation);
  else throw std::logic_error("tell, schedule and cancel need a running server on demand");
  return true;
}

void ChildStrand::after_save(std::function<void()> effect) {
  if (home_->on_post) when_done([effect = std::move(effect)](const Answer&) { effect(); })({});
  else if (server_ && server_->may_post()) server_->after_save(std::move(effect));
  else if (identity_.is_server && state_ == State::fresh)
    work().effects.push_back({{}, std::move(effect)});
  else throw std::logic_error("after_save needs a handler of a server on demand");
}

// The step of an effect is saved, so its failure undoes nothing and spares the others.
void ChildStrand::run_effects(std::uint64_t count) {
  server_->run_effects(count, [this](const AfterSave& effect) {
    const std::uint64_t first_request = next_number_;
    if (const auto failure = try_callback("after_save", effect.run)) {
      log_crash(*failure, atom("after_save"));
      server_->count_crash();
    }
    auto& continuations = work().continuations;
    if (effect.replaced)
      continuations.erase(continuations.lower_bound(first_request), continuations.end());
  });
  report_server();
}

void ChildStrand::log_crash(const Term& reason, const Term& message) {
  if (is_abnormal_stop(reason))
    log(GenServer::Severity::error, server_name() + " has crashed: " + to_text(reason, 500) +
                                        ". Last message: " + to_text(message, 500));
}

void ChildStrand::log_lost_requests() {
  if (const std::size_t count = work().continuations.size(); count > 0)
    log(GenServer::Severity::warning,
        server_name() + " loses its running tasks: nothing awaits the results of " +
            std::to_string(count) + " any more");
}

// A server without an object has logged its crash, and a state that it refuses is none.
void ChildStrand::log_end_of_server(const Term& reason, bool is_starting) {
  log_lost_requests();
  if (server_ && server_->waiting_effects() > 0)
    log(GenServer::Severity::warning, server_name() + " ends before " +
                                          std::to_string(server_->waiting_effects()) +
                                          " after_save functions have run");
  if (!is_abnormal_stop(reason) || reason.is_tagged("bad_state", 2) || (server_ && !object_))
    return;
  log_crash(reason, is_starting || !server_ ? atom("activation") : server_->message());
  act({Action::server_report, {}, list({tuple(atom("crashed")), tuple(atom("ends"))})});
}

// A TestWorker has a ServerLayer only with AsServer.
void ChildStrand::activate_in_test() {
  if (!home_->on_post) return;
  if (auto* const activated = dynamic_cast<Activated*>(object_.get())) activated->activate();
}

void ChildStrand::finish_server_job() {
  if (state_ != State::running || !object_) return;
  if (is_suspended()) return report_suspension();
  bool goes_on = true;
  const auto crash = try_callback("save_state", [&] { goes_on = server_->finish(*object_); });
  if (crash) return recover_server(*crash);
  if (!goes_on) replace_server_object(tuple(atom("shutdown"), atom("deleted")));
  report_server();
}

void ChildStrand::recover_server(const Term& reason) {
  log_crash(reason, server_->message());
  log_lost_requests();
  if (server_->crashed(reason)) {
    replace_server_object(reason);
  } else {
    discard_server_object(reason);
    server_->give_up(reason);
  }
  report_server();
}

// Nothing that it has asked for may reach the next object.
void ChildStrand::discard_server_object(const Term& reason) {
  server_->close_posts();
  cancel_streams(reason);
  const auto failure = try_callback("terminate", [&] {
    if (actor() != nullptr) actor()->cancel();
    if (object_) object_->terminate(reason);
  });
  if (failure) log_crash(*failure, atom("terminate"));
  work().continuations.clear();
  server_->keep_for_effects(object_);
  destroy_object();
  while (!work_->timers.empty()) cancel_timer({work_->timers.begin()->first});
  work_->monitors.clear();
  if (trapping_) trap_exit(false);
}

void ChildStrand::replace_server_object(const Term& reason) {
  discard_server_object(reason);
  const auto failure = try_callback("init", [&] {
    const GenServer::InitResult result = make_object();
    if (const auto* stop = std::get_if<GenServer::Stop>(&result))
      throw GenServer::Exit{stop->reason};
    if (std::holds_alternative<GenServer::Ignore>(result)) throw GenServer::Exit{atom("normal")};
    server_->reactivate(*object_);
  });
  if (!failure) return;
  log_crash(*failure, atom("activation"));
  server_->count_crash();
  work().continuations.clear();
  destroy_object();
  server_->give_up(*failure);
}

void ChildStrand::report_server() {
  act({ChildAction::Kind::server_report, Term::boolean(is_idle_server()), server_->take_report()});
  if (is_suspended()) report_suspension();
}

void ChildStrand::report_suspension() {
  act({ChildAction::Kind::server_report, atom("false"), list({tuple(atom("suspended"))})});
}

// The next handler may take long, and the replies of earlier ones must not wait for it.
void ChildStrand::hand_over_actions() {
  auto& actions = work().actions;
  {
    const std::lock_guard lock(mutex_);
    if (actions.empty() || dead_.load(std::memory_order_acquire)) return;
    const bool is_announced = !outbox_.empty();
    std::ranges::move(actions, std::back_inserter(outbox_));
    actions.clear();
    if (is_announced) return;
  }
  home_->pool.add_ready(identity_.pid);
}

bool ChildStrand::is_idle_server() {
  return server_ && !holds_messages() && !has_contacts_ && work().timers.empty() &&
         work().monitors.empty() && work().continuations.empty();
}

// No other thread has `work_` while no turn is scheduled.
bool ChildStrand::is_busy() {
  const std::lock_guard lock(mutex_);
  return scheduled_ || mailbox_count_ > 0 || !outbox_.empty() ||
         (work_ && !work_->continuations.empty());
}

// ---- streams ---------------------------------------------------------------------------------

std::shared_ptr<OpenStream> ChildStrand::open_stream(const Term& consumer, const Term& alias,
                                                     std::int64_t window) {
  auto stream = std::make_shared<OpenStream>(weak_from_this(), alias, window);
  {
    const std::lock_guard lock(mutex_);
    if (!streams_) streams_ = std::make_unique<Streams>();
    if (!streams_->try_emplace(alias, stream).second) return nullptr;
  }
  if (dead_.load(std::memory_order_acquire)) stream->end(std::nullopt);
  act_now({ChildAction::Kind::open_stream, alias, consumer});
  return stream;
}

std::shared_ptr<OpenStream> ChildStrand::find_stream(const Term& alias) {
  const std::lock_guard lock(mutex_);
  if (!streams_) return nullptr;
  const auto found = streams_->find(alias);
  return found == streams_->end() ? nullptr : found->second;
}

void ChildStrand::forget_stream(const Term& alias) {
  const std::lock_guard lock(mutex_);
  if (streams_) streams_->erase(alias);
}

void ChildStrand::cancel_streams(const std::optional<Term>& reason) {
  std::unique_lock lock(mutex_);
  const auto streams = std::move(streams_);
  lock.unlock();
  if (!streams) return;
  for (const auto& [alias, stream] : *streams)
    stream->end(reason ? std::optional(tuple(atom("error"), *reason)) : std::nullopt);
}

}  // namespace supervisorring
