#include "supervision/timers/delivery.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "supervision/timers/due_scanner.h"

namespace supervisorring {
namespace {

// The attempts take a minute and a half, for which later messages of the queue wait.
constexpr std::int64_t kMaxMessageCrashes = 10;
constexpr Duration kFirstCrashBackoff = std::chrono::milliseconds(250);
constexpr Duration kFirstPostponement = std::chrono::milliseconds(50);
// By then a failover is over.
constexpr std::int64_t kLoggedPostponement = 10;
// A target that has so many requests of this member open gets no more, so calls still find room.
constexpr std::size_t kMaxOpenDeliveries = 256;
// An older write would leave the delivery too little of its life.
constexpr Duration kConfirmationLasts = std::chrono::seconds(5);
// A sender that goes on telling keeps its receipt, which saves the writes to erase it. A cached
// read of the sender has begun after the delivery, even if the clocks differ by a minute.
constexpr Duration kReceiptIsKept = SenderCache::kMaxAge + std::chrono::minutes(1);
// Every delivery has expired by then, even if the clocks differ by a minute.
constexpr Duration kReleasedReceiptIsKept = ServerAccess::kRequestLife + std::chrono::minutes(1);

WallMs after_backoff(ProcessContext& context, Duration first, std::int64_t earlier_attempts) {
  const std::int64_t factor = std::int64_t{1} << std::min<std::int64_t>(earlier_attempts, 20);
  return wall_ms(context) + std::min(first * factor, kLongestPostponement);
}

std::string server_text(const Term& server) {
  return "server " + to_text(server[1], 200) + " of " + to_text(server[0], 100);
}

}  // namespace

void Delivery::start(ProcessContext& context, WallMs confirmed) {
  const Term queue = rows_[0].queue;
  const RowKind kind = kind_of_queue(queue);
  if (kind == RowKind::timer) {
    const auto timer = TimerBody::from(rows_[0].body);
    const Term job = tuple(timer.callback, timer.bytes);
    access_.ask(context, pid_, table_change(rows_[0].is_present(), {after_firing(context)}, job),
                wall_ms(context), next(&Delivery::fired));
  } else if (kind == RowKind::message) {
    // Each origin has a receipt of its own, so only its messages can guard each other's order.
    const auto is_of_another = [&](const MessageRow& row) { return row.id[0] != rows_[0].id[0]; };
    rows_.erase(std::ranges::find_if(rows_, is_of_another), rows_.end());
    confirmed_ = confirmed;
    const auto cached = access_.recent_pid(context, target());
    is_cached_pid_ = cached.has_value();
    if (cached) target_activated(context, {ServerAnswer::Kind::replied, *cached});
    else access_.activate(context, target(), next(&Delivery::target_activated));
  } else if (kind == RowKind::receipt) {
    const std::int64_t counter = ReceiptBody::from(rows_[0].body).counter;
    senders_.check(context, {queue[1][0], server_, queue[1][1], counter},
                   std::bind_front(&Delivery::sender_checked, shared_from_this()));
  } else {
    conclude(context, {rows_[0].update(kParked, rows_[0].body)});
  }
}

ServerAccess::Then Delivery::next(Step step) {
  return [self = shared_from_this(), step](ProcessContext& own, const ServerAnswer& answer) {
    if (!self->is_abandoned_()) ((*self).*step)(own, answer);
  };
}

// The server may have been passivated or moved while the delivery has waited for another one.
void Delivery::ask_own(ProcessContext& context, const MessageRow& guard,
                       std::vector<Term> operations, Step step) {
  if (is_abandoned_()) return;
  const Term request = table_change(guard.is_present(), std::move(operations));
  const ServerAccess::Then then = next(step);
  const auto again = [this, request, then](ProcessContext& own, const ServerAnswer& activated) {
    if (is_abandoned_()) return;
    if (activated.kind != ServerAnswer::Kind::replied) return then(own, activated);
    pid_ = activated.value;
    access_.ask(own, pid_, request, wall_ms(own), then);
  };
  access_.ask(context, pid_, request, wall_ms(context),
              [this, again, then](ProcessContext& own, const ServerAnswer& answer) {
                if (answer.kind != ServerAnswer::Kind::unavailable) then(own, answer);
                else access_.activate(own, server_, again);
              });
}

void Delivery::conclude(ProcessContext& context, std::vector<Term> operations) {
  ask_own(context, rows_[0], std::move(operations), &Delivery::concluded);
}

void Delivery::concluded(ProcessContext& context, const ServerAnswer& answer) {
  done_(context, answer.is("done") ? end_ : answer.is("stale") ? End::changed : End::lost);
}

Term Delivery::burial(ProcessContext& context, const Term& callback, const Term& bytes,
                      const Term& source) const {
  const DeadBody dead{callback, bytes, source, binary(to_text(crash_, 500)), wall_ms(context)};
  return tuple(atom("append"), tuple(atom("dead"), Term()), to_term(kParked), dead.term());
}

void Delivery::log_burial(ProcessContext& context, const Term& server) const {
  context.log(LogLevel::error, server_text(server) + " has a dead letter, see ringnode messages: " +
                                   to_text(crash_, 500));
}

// ---- timers ----------------------------------------------------------------------------------

// A periodic timer keeps its phase, and skips the periods that it has missed.
Term Delivery::after_firing(ProcessContext& context) const {
  auto timer = TimerBody::from(rows_[0].body);
  if (timer.every_ms == 0) return rows_[0].erase();
  const auto at = static_cast<std::int64_t>(timer.at);
  const auto late = static_cast<std::int64_t>(std::max(wall_ms(context), timer.at)) - at;
  timer.at = WallMs{at + (late / timer.every_ms + 1) * timer.every_ms};
  timer.crashes = 0;
  return tuple(atom("set"), rows_[0].queue, to_term(timer.at), timer.term());
}

void Delivery::fired(ProcessContext& context, const ServerAnswer& answer) {
  const auto timer = TimerBody::from(rows_[0].body);
  if (answer.kind != ServerAnswer::Kind::failed) {
    if (timer.every_ms == 0 && length_ == 1) end_ = End::drained;
    return concluded(context, answer);
  }
  if (timer.crashes + 1 < kMaxMessageCrashes) return postpone_timer(context);
  crash_ = answer.value;
  const Term& name = rows_[0].queue[1];
  const bool is_retry = name.is_tagged("$retry", 3) && name[1].is_tuple(2) && name[1][0].is_atom();
  const Term source = is_retry ? name[1] : tuple(atom("name"), name);
  ask_own(context, rows_[0],
          {after_firing(context), burial(context, timer.callback, timer.bytes, source)},
          &Delivery::timer_buried);
}

void Delivery::timer_buried(ProcessContext& context, const ServerAnswer& answer) {
  if (answer.is("full")) return postpone_timer(context);
  if (answer.is("done")) log_burial(context, server_);
  concluded(context, answer);
}

void Delivery::postpone_timer(ProcessContext& context) {
  auto timer = TimerBody::from(rows_[0].body);
  const WallMs due = after_backoff(context, kFirstCrashBackoff, timer.crashes++);
  conclude(context, {rows_[0].update(due, timer.term())});
}

// ---- messages --------------------------------------------------------------------------------

// A fenced instance may list messages whose receipts are long gone, but it cannot write.
void Delivery::target_activated(ProcessContext& context, const ServerAnswer& answer) {
  if (answer.kind != ServerAnswer::Kind::replied)
    return acknowledge(context, ServerAnswer{.value = answer.value});
  target_pid_ = answer.value;
  const WallMs now = wall_ms(context);
  if (confirmed_ <= now && now < confirmed_ + kConfirmationLasts) return deliver(context);
  confirmed_ = now;
  ask_own(context, rows_[0], {}, &Delivery::confirmed);
}

void Delivery::confirmed(ProcessContext& context, const ServerAnswer& answer) {
  if (answer.is("done")) deliver(context);
  else concluded(context, answer);
}

Term Delivery::in_turn(ProcessContext& context, std::size_t index) const {
  const Term& id = rows_[index].id;
  return tuple(atom("next"), tuple(atom("receipt"), tuple(server_, id[0])),
               index == delivered_ ? integer(0) : rows_[index - 1].id[1], id[1],
               to_term(wall_ms(context) + kReceiptIsKept));
}

void Delivery::deliver(ProcessContext& context) {
  if (access_.open_requests(target_pid_) >= kMaxOpenDeliveries)
    return acknowledge(context, ServerAnswer{.value = atom("overloaded")});
  answers_.resize(rows_.size());
  unanswered_ = rows_.size() - delivered_;
  for (std::size_t index = delivered_; index < rows_.size(); ++index) {
    const Term job = tuple(atom("cast"), MessageBody::from(rows_[index].body).bytes);
    access_.ask(context, target_pid_, table_change(in_turn(context, index), {}, job), confirmed_,
                [self = shared_from_this(), index](ProcessContext& own, const auto& answer) {
                  self->answers_[index] = answer;
                  if (--self->unanswered_ == 0) self->delivered(own);
                });
  }
}

// The requests may have overtaken each other, but the first of them is never early.
void Delivery::delivered(ProcessContext& context) {
  if (is_abandoned_()) return;
  while (delivered_ < rows_.size() && answers_[delivered_].is("done")) ++delivered_;
  if (delivered_ == rows_.size()) return acknowledge(context, std::nullopt);
  const ServerAnswer answer = answers_[delivered_];
  if (answer.is("early")) return deliver(context);
  if (answer.kind == ServerAnswer::Kind::unavailable && std::exchange(is_cached_pid_, false))
    return access_.activate(context, target(), next(&Delivery::target_activated));
  const auto message = MessageBody::from(rows_[delivered_].body);
  if (answer.kind != ServerAnswer::Kind::failed || message.crashes + 1 < kMaxMessageCrashes)
    return acknowledge(context, answer);
  crash_ = answer.value;
  confirmed_ = wall_ms(context);  // The handler may have outlasted the last confirmation.
  ask_own(context, rows_[delivered_], {}, &Delivery::bury_message);
}

void Delivery::bury_message(ProcessContext& context, const ServerAnswer& confirmation) {
  if (!confirmation.is("done")) return concluded(context, confirmation);
  const Term bury = burial(context, atom("cast"), MessageBody::from(rows_[delivered_].body).bytes,
                           tuple(atom("from"), server_));
  access_.ask(context, target_pid_, table_change(in_turn(context, delivered_), {bury}), confirmed_,
              next(&Delivery::message_buried));
}

void Delivery::message_buried(ProcessContext& context, const ServerAnswer& answer) {
  if (!answer.is("done")) return acknowledge(context, answer);
  log_burial(context, target());
  ++delivered_;
  acknowledge(context, std::nullopt);
}

// Erases what has been delivered, and postpones the next message if it has met an obstacle.
void Delivery::acknowledge(ProcessContext& context, const std::optional<ServerAnswer>& obstacle) {
  std::vector<Term> operations;
  operations.reserve(delivered_ + 1);
  for (std::size_t index = 0; index < delivered_; ++index)
    operations.push_back(rows_[index].erase());
  if (delivered_ == length_) end_ = End::drained;
  if (obstacle) {
    auto message = MessageBody::from(rows_[delivered_].body);
    const bool has_crashed = obstacle->kind == ServerAnswer::Kind::failed;
    const WallMs due = has_crashed
                           ? after_backoff(context, kFirstCrashBackoff, message.crashes++)
                           : after_backoff(context, kFirstPostponement, message.postponements++);
    if (!has_crashed && message.postponements == kLoggedPostponement)
      context.log(LogLevel::warning, "a message of " + server_text(server_) + " waits for " +
                                         server_text(target()) + ": " +
                                         to_text(obstacle->value, 300));
    operations.push_back(rows_[delivered_].update(due, message.term()));
  }
  conclude(context, std::move(operations));
}

// ---- receipts --------------------------------------------------------------------------------

void Delivery::sender_checked(ProcessContext& context, bool is_needed) {
  const MessageRow& row = rows_[0];
  auto receipt = ReceiptBody::from(row.body);
  if (!is_needed && receipt.is_released) return conclude(context, {row.erase()});
  receipt.is_released = !is_needed;
  const WallMs due = wall_ms(context) + (is_needed ? kReceiptIsKept : kReleasedReceiptIsKept);
  conclude(context, {tuple(atom("set"), row.queue, to_term(due), receipt.term())});
}

}  // namespace supervisorring
