#include "worker/child/mailbox.h"

#include <algorithm>
#include <iterator>
#include <mutex>
#include <span>

namespace supervisorring {
namespace {

constexpr std::size_t kKeptEvents = 4 * kEventsPerTurn;  // a batch keeps no more room

std::uint32_t mailbox_cost(const Term& term) {
  return static_cast<std::uint32_t>(std::min(approximate_size(term), kMostMessageCost));
}

template <class Events>
void add_messages(const Events& events, std::vector<Term>& messages) {
  for (const Mailbox::Queued& queued : events)
    if (const auto* const message = std::get_if<child_event::Message>(&queued.event))
      messages.push_back(message->term);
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

// ---- the node's thread -----------------------------------------------------------------------

Mailbox::Wake Mailbox::open() {
  const std::lock_guard lock(mutex_);
  return schedule();
}

std::optional<Mailbox::Wake> Mailbox::offer(Term& message, WallMs deadline) {
  const std::uint32_t size = mailbox_cost(message);
  const std::lock_guard lock(mutex_);
  if (count_ >= kMaxMailboxMessages || bytes_ + size > kMaxMailboxBytes) return std::nullopt;
  return enqueue({child_event::Message{std::move(message), deadline}, size});
}

Mailbox::Wake Mailbox::push(ChildEvent event) {
  const auto* const answer = std::get_if<child_event::Succeeded>(&event);
  const std::uint32_t size = answer != nullptr ? mailbox_cost(answer->value) : 0;
  const std::lock_guard lock(mutex_);
  return enqueue({std::move(event), size});
}

Mailbox::Wake Mailbox::enqueue(Queued&& queued) {
  ++count_;
  bytes_ += queued.size;
  events_.push_back(std::move(queued));
  return schedule();
}

Mailbox::Wake Mailbox::push_urgent(ChildEvent event) {
  const std::lock_guard lock(mutex_);
  urgent_.push_back(std::move(event));
  has_urgent_.store(true, std::memory_order_release);
  return schedule();
}

Mailbox::Wake Mailbox::unblock(std::uint8_t blocks) {
  const std::lock_guard lock(mutex_);
  const bool was_blocked = (blocks_.fetch_and(static_cast<std::uint8_t>(~blocks)) & blocks) != 0;
  return was_blocked ? schedule() : Wake::no;
}

Mailbox::Wake Mailbox::close() {
  const std::lock_guard lock(mutex_);
  is_closed_.store(true, std::memory_order_release);
  return schedule();
}

std::vector<ChildAction> Mailbox::take_actions(std::vector<ChildAction> room) {
  const std::lock_guard lock(mutex_);
  return std::exchange(actions_, std::move(room));
}

std::vector<Term> Mailbox::take_messages() {
  const std::lock_guard lock(mutex_);
  count_ = 0;
  bytes_ = 0;
  std::vector<Term> taken;
  add_messages(std::exchange(events_, {}), taken);
  return taken;
}

std::optional<std::vector<Term>> Mailbox::messages(const Batch* batch) {
  const std::lock_guard lock(mutex_);
  std::vector<Term> waiting;
  if (batch != nullptr) {
    add_messages(batch->postponed, waiting);
    add_messages(std::span(batch->events).subspan(batch->next), waiting);
  } else if (count_ > begun_.load() + events_.size()) {
    return std::nullopt;
  }
  add_messages(events_, waiting);
  return waiting;
}

bool Mailbox::is_scheduled() {
  const std::lock_guard lock(mutex_);
  return is_scheduled_;
}

bool Mailbox::is_quiet() {
  const std::lock_guard lock(mutex_);
  return !is_scheduled_ && count_ == 0 && actions_.empty();
}

std::size_t Mailbox::length() {
  const std::lock_guard lock(mutex_);
  return count_ - std::min<std::uint32_t>(count_, begun_.load());
}

// ---- actions ---------------------------------------------------------------------------------

Mailbox::Wake Mailbox::post(std::vector<ChildAction>& actions) {
  const std::lock_guard lock(mutex_);
  if (is_closed()) actions.clear();
  return append(actions);
}

// The node's thread has been told already unless these are the first.
Mailbox::Wake Mailbox::append(std::vector<ChildAction>& actions) {
  if (actions_.empty()) {
    actions_.swap(actions);
    return Wake{!actions_.empty()};
  }
  std::ranges::move(actions, std::back_inserter(actions_));
  actions.clear();
  return Wake::no;
}

// ---- the strand ------------------------------------------------------------------------------

std::vector<ChildEvent> Mailbox::take_urgent() {
  const std::lock_guard lock(mutex_);
  has_urgent_.store(false, std::memory_order_release);
  return std::exchange(urgent_, {});
}

bool Mailbox::has_events() {
  const std::lock_guard lock(mutex_);
  return !events_.empty();
}

bool Mailbox::refill(Batch& batch) {
  batch.events.clear();
  if (batch.events.capacity() > kKeptEvents) batch.events.shrink_to_fit();
  batch.next = 0;
  const std::lock_guard lock(mutex_);
  if (events_.empty()) return false;
  batch.events.swap(events_);
  return true;
}

void Mailbox::put_back(Batch& batch) {
  const std::lock_guard lock(mutex_);
  const auto prepend = [this](auto&& earlier) {
    events_.insert(events_.begin(), std::make_move_iterator(earlier.begin()),
                   std::make_move_iterator(earlier.end()));
  };
  prepend(std::span(batch.events).subspan(std::exchange(batch.next, 0)));
  prepend(std::exchange(batch.postponed, {}));
  batch.events.clear();
}

void Mailbox::suspend_if_asked() {
  const std::lock_guard lock(mutex_);
  if (is_blocked(suspend_asked)) block(suspended);
}

void Mailbox::push_stop(ChildEvent event) {
  const std::lock_guard lock(mutex_);
  blocks_ = 0;
  (void)enqueue({std::move(event)});  // This turn is scheduled.
}

Mailbox::TurnEnd Mailbox::end_turn(Wants wants, std::size_t handled_bytes,
                                   std::vector<ChildAction>& actions) {
  std::vector<Queued> dropped;  // They are destroyed after the lock is released.
  const std::lock_guard lock(mutex_);
  // It stays scheduled, so that no further turn follows.
  if (is_closed()) return {.is_closed = true};
  // take_messages() may have reset both.
  count_ -= std::min<std::uint32_t>(count_, begun_.load(std::memory_order_relaxed));
  bytes_ -= std::min(bytes_, handled_bytes);
  set_begun(0);
  if (wants == Wants::nothing) dropped.swap(events_);
  const bool has_event = wants == Wants::its_batch || (wants == Wants::any && !events_.empty());
  is_scheduled_ = (wants != Wants::nothing && !urgent_.empty()) ||
                  (has_event && !is_blocked(congested | emitting | suspended));
  return {.has_more = is_scheduled_, .for_actions = append(actions)};
}

void Mailbox::clear() {
  take_messages();
  take_urgent();
  take_actions();
}

}  // namespace supervisorring
