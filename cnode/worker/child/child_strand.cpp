// The queues of a child and its turns. What the callbacks do is in child_callbacks.cpp.
#include "worker/child/child_strand.h"

#include <algorithm>
#include <iterator>
#include <stdexcept>

#include "supervisorring/actor_base.h"
#include "worker/threads/running_child.h"

namespace supervisorring {
namespace {

constexpr std::size_t kKeptEvents = 4 * kEventsPerTurn;  // a batch keeps no more room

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

}  // namespace supervisorring
