#include "supervision/timers/delivery.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "otp/term/failure_summary.h"
#include "supervision/timers/due_scanner.h"
#include "supervision/timers/row_times.h"
#include "supervisorring/any_duration.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

// An unavailable target is tried for ever.
constexpr RetryPolicy kUnavailableRetry{kMaxTimerMs, 50,
                                        kLongestPostponement / std::chrono::milliseconds(1)};
// By then a failover is over.
constexpr std::int64_t kLoggedPostponement = 10;
// Health hears of these and all later ones. The postponements before that one take 6 s.
constexpr std::int64_t kReportedCrash = 3, kReportedPostponement = 8;
// A target that has so many requests of this member open gets no more, so calls still find room.
constexpr std::size_t kMaxOpenDeliveries = 256;
// An older write would leave the delivery too little of its life.
constexpr Duration kConfirmationLasts = std::chrono::seconds(5);
// Under `max_active`, a server can be passivated again before a request has reached it.
constexpr int kMaxReactivations = 3;

std::chrono::milliseconds backoff_of(const RetryPolicy& retry, std::int64_t earlier_attempts) {
  std::int64_t pause = std::max<std::int64_t>(retry.first_ms, 1);
  for (; earlier_attempts > 0 && pause < retry.longest_ms; --earlier_attempts) pause *= 2;
  return std::chrono::milliseconds(std::min(pause, retry.longest_ms));
}

// Returns the delay, if the handler has put its message off.
std::optional<std::chrono::milliseconds> delay_asked_in(const ServerAnswer& answer) {
  if (answer.kind != ServerAnswer::Kind::replied || !answer.value.is_tagged("postponed", 2))
    return std::nullopt;
  return std::chrono::milliseconds(
      std::clamp<std::int64_t>(answer.value[1].as_int64().value_or(0), 0, kMaxTimerMs));
}

std::string server_text(const Term& server) {
  return "server " + to_text(server[1], 200) + " of " + to_text(server[0], 100);
}

}  // namespace

void Delivery::start(ProcessContext& context, WallMs confirmed) {
  const RowKind kind = kind_of_queue(rows_[0].queue);
  if (kind == RowKind::receipt) return check_receipts(context);
  const WallMs now = wall_ms(context);
  if (const auto due = corrected_due(rows_[0], parts_.history, now); due && *due > now) {
    conclude(context, {wait_until(rows_[0], *due, now)});  // The clock has stepped ahead.
  } else if (kind == RowKind::timer) {
    target_pid_ = pid_;
    if (const auto marks = parts_.suspects.marks_of(context, rows_[0]))
      try_suspect(context, *marks);
    else fire(context);
  } else if (kind == RowKind::message) {
    // Each origin has a receipt of its own, so only its messages can guard each other's order.
    const auto goes_apart = [&](const MessageRow& row) {
      return row.id[0] != rows_[0].id[0] || RowNotes::in(row.body).marks > 0;
    };
    rows_.erase(std::find_if(rows_.begin() + 1, rows_.end(), goes_apart), rows_.end());
    confirmed_ = confirmed;
    const auto cached = access_.recent_pid(context, target());
    const bool is_suspect = parts_.suspects.marks_of(context, rows_[0]).has_value();
    if (is_suspect) parts_.guard.suspect(target());
    is_cached_pid_ = cached && !is_suspect;
    if (is_cached_pid_) target_activated(context, {ServerAnswer::Kind::replied, *cached});
    else parts_.guard.activate(context, target(), next(&Delivery::target_activated));
  } else {
    conclude(context, {rows_[0].update(kParked, rows_[0].body)});
  }
}

ServerAccess::Then Delivery::next(Step step) {
  return [self = shared_from_this(), step](ProcessContext& own, const ServerAnswer& answer) {
    if (self->is_abandoned()) self->end_turn(own);
    else ((*self).*step)(own, answer);
  };
}

// A server may have been passivated or moved while the delivery has waited for another one. Giving
// up would lose the outcome of an attempt, so that the handler would run once more than it may.
void Delivery::ask(ProcessContext& context, Party party, const Term& request, Step step,
                   int activations) {
  const bool is_own = party == Party::own;
  const ServerAccess::Then then = next(step);
  const auto again = [=, this](ProcessContext& own, const ServerAnswer& activated) {
    if (is_abandoned() || activated.kind != ServerAnswer::Kind::replied)
      return then(own, activated);
    (is_own ? pid_ : target_pid_) = activated.value;
    ask(own, party, request, step, activations + 1);
  };
  access_.ask(context, is_own ? pid_ : target_pid_, request, is_own ? wall_ms(context) : confirmed_,
              [=, this](ProcessContext& own, const ServerAnswer& answer) {
                if (answer.kind != ServerAnswer::Kind::unavailable || is_abandoned() ||
                    activations == kMaxReactivations)
                  then(own, answer);
                else access_.activate(own, is_own ? server_ : target(), again);
              });
}

void Delivery::ask_own(ProcessContext& context, const MessageRow& guard,
                       std::vector<Term> operations, Step step) {
  if (is_abandoned()) return;
  ask(context, Party::own, table_change(guard.is_present(), std::move(operations)), step);
}

void Delivery::conclude(ProcessContext& context, std::vector<Term> operations) {
  ask_own(context, rows_[0], std::move(operations), &Delivery::concluded);
}

void Delivery::concluded(ProcessContext& context, const ServerAnswer& answer) {
  end_turn(context);
  done_(context, answer.is("done") ? end_ : answer.is("stale") ? End::changed : End::lost);
}

Term Delivery::burial(ProcessContext& context, const Term& callback, const Term& bytes,
                      const Term& source, const RetryPolicy& retry) {
  dead_ = {callback, bytes, source, binary(to_text(crash_, 500)), wall_ms(context), {retry}};
  return tuple(atom("append"), tuple(atom("dead"), Term()), to_term(kParked), dead_.term());
}

void Delivery::report_burial(ProcessContext& context, const Term& server) const {
  const Disclosure disclosure = access_.disclosure(server[0]);
  context.log(LogLevel::error, server_text(server) + " has a dead letter, see ringnode messages: " +
                                   redacted(dead_.reason.bytes(), disclosure) +
                                   (dead_.source[0].is_atom("from") ? ". It is a message from "
                                                                    : ". It is the timer ") +
                                   redacted_text(dead_.source[1], 200) + ": " +
                                   redacted_message(dead_.bytes.bytes(), disclosure));
  parts_.buried(context, target_pid_.node(),
                Term::map({{atom("supervisor"), server[0]},
                           {atom("id"), server[1]},
                           {dead_.source[0], dead_.source[1]},
                           {atom("message"), dead_.bytes},
                           {atom("reason"), dead_.reason}}));
}

// ---- suspects --------------------------------------------------------------------------------

void Delivery::try_suspect(ProcessContext& context, std::int64_t marks) {
  if (!parts_.suspects.may_have_killed(context, rows_[0], target_pid_)) --marks;
  if (marks <= 0) return mark(context, 1);
  rows_.resize(1);
  if (marks >= Suspects::kMaxMarks) {
    crash_ = atom(Suspects::kReason);
    confirmed_ = wall_ms(context);
    if (!is_timer()) return ask_own(context, rows_[0], {}, &Delivery::bury_message);
    const bool repeats = TimerBody::from(rows_[0].body).every_ms > 0;
    return bury_timer(context,
                      repeats ? rows_[0].update(kSuspended, rows_[0].body) : rows_[0].erase());
  }
  parts_.suspects.await_turn(
      context, target_pid_.node(), marks + 1,
      [self = shared_from_this(), marks](ProcessContext& own, Suspects::Turn turn) {
        self->turn_ = turn;
        if (!self->is_current() || (turn == Suspects::Turn::none && self->is_timer()))
          self->concluded(own, {});
        else if (turn == Suspects::Turn::none)
          self->acknowledge(own, ServerAnswer{.value = atom("no_turn")});
        else self->mark(own, marks + 1);
      });
}

// The write also confirms the messages.
void Delivery::mark(ProcessContext& context, std::int64_t marks) {
  std::vector<Term> operations;
  marked_ = rows_;
  for (MessageRow& row : marked_) {
    RowNotes notes = RowNotes::in(row.body);
    notes.marks = marks;
    notes.marked_for = target_pid_;
    notes.marked_at = wall_ms(context);
    row.body = with_notes(row.body, notes);
    operations.push_back(row.update(row.due, row.body));
  }
  confirmed_ = wall_ms(context);
  ask_own(context, rows_[0], std::move(operations), &Delivery::confirmed);
}

void Delivery::end_turn(ProcessContext& context) {
  if (turn_ != Suspects::Turn::none)
    parts_.suspects.end_turn(context, target_pid_.node(),
                             std::exchange(turn_, Suspects::Turn::none));
}

// ---- timers ----------------------------------------------------------------------------------

// A periodic timer keeps its phase, and skips the periods that it has missed. It fires before `at`
// if the clock has stepped back.
Term Delivery::after_firing(ProcessContext& context) const {
  auto timer = TimerBody::from(rows_[0].body);
  if (timer.every_ms == 0) return rows_[0].erase();
  const WallMs now = wall_ms(context);
  const WallMs fired_at = timer.at > now + 2 * RingTime::kTolerance ? now : std::max(now, timer.at);
  const std::chrono::milliseconds period(timer.every_ms);
  timer.at = shifted(fired_at, period - ((fired_at - timer.at) % period + period) % period);
  timer.crashes = 0;
  timer.notes = {timer.notes.retry, now};
  return tuple(atom("set"), rows_[0].queue, to_term(timer.at), timer.term());
}

void Delivery::fire(ProcessContext& context) {
  const auto timer = TimerBody::from(rows_[0].body);
  const Term job = tuple(timer.callback, timer.bytes);
  access_.ask(context, pid_, table_change(rows_[0].is_present(), {after_firing(context)}, job),
              wall_ms(context), next(&Delivery::fired));
}

void Delivery::fired(ProcessContext& context, const ServerAnswer& answer) {
  end_turn(context);
  const auto timer = TimerBody::from(rows_[0].body);
  if (answer.has_died) parts_.suspects.instance_died(context);
  if (delay_asked_in(answer)) return postpone_timer(context, answer);
  if (answer.kind == ServerAnswer::Kind::unavailable && !answer.has_died && !marked_.empty())
    return conclude(context, {rows_[0].update(rows_[0].due, rows_[0].body)});
  if (answer.kind != ServerAnswer::Kind::failed) {
    if (timer.every_ms == 0 && length_ == 1) end_ = End::drained;
    return concluded(context, answer);
  }
  if (timer.crashes + 1 < timer.notes.retry.attempts) return postpone_timer(context, answer);
  crash_ = answer.value;
  bury_timer(context, after_firing(context));
}

void Delivery::bury_timer(ProcessContext& context, const Term& operation) {
  const auto timer = TimerBody::from(rows_[0].body);
  const Term& name = rows_[0].queue[1];
  const bool is_retry = name.is_tagged("$retry", 3) && name[1].is_tuple(2) && name[1][0].is_atom();
  const Term source = is_retry ? name[1] : tuple(atom("name"), name);
  ask_own(context, rows_[0],
          {operation, burial(context, timer.callback, timer.bytes, source, timer.notes.retry)},
          &Delivery::timer_buried);
}

void Delivery::timer_buried(ProcessContext& context, const ServerAnswer& answer) {
  const WallMs now = wall_ms(context);
  if (answer.is("full"))
    return conclude(context, {wait_until(rows_[0], now + kLongestPostponement, now)});
  if (answer.is("done")) report_burial(context, server_);
  concluded(context, answer);
}

void Delivery::postpone_timer(ProcessContext& context, const ServerAnswer& obstacle) {
  auto timer = TimerBody::from(rows_[0].body);
  const auto asked = delay_asked_in(obstacle);
  const auto delay = asked ? *asked : backoff_of(timer.notes.retry, timer.crashes++);
  if (!asked && timer.crashes >= kReportedCrash) report_failure(context, obstacle.value, delay);
  const WallMs now = wall_ms(context);
  timer.notes = {timer.notes.retry, now};
  conclude(context, {rows_[0].update(shifted(now, delay), timer.term())});
}

// ---- messages --------------------------------------------------------------------------------

// A fenced instance may list messages whose receipts are long gone, but it cannot write.
void Delivery::target_activated(ProcessContext& context, const ServerAnswer& answer) {
  if (!is_current()) return concluded(context, {});
  if (answer.kind != ServerAnswer::Kind::replied)
    return acknowledge(context, ServerAnswer{.value = answer.value, .has_died = answer.has_died});
  target_pid_ = answer.value;
  if (const auto marks = parts_.suspects.marks_of(context, rows_[delivered_]))
    return delivered_ == 0 ? try_suspect(context, *marks) : acknowledge(context, std::nullopt);
  const WallMs now = wall_ms(context);
  if (confirmed_ <= now && now < confirmed_ + kConfirmationLasts) return deliver(context);
  confirmed_ = now;
  ask_own(context, rows_[0], {}, &Delivery::confirmed);
}

void Delivery::confirmed(ProcessContext& context, const ServerAnswer& answer) {
  if (!answer.is("done")) concluded(context, answer);
  else if (is_timer()) fire(context);
  else deliver(context);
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
  end_turn(context);
  if (is_abandoned()) return;
  while (delivered_ < rows_.size() && answers_[delivered_].is("done")) ++delivered_;
  if (delivered_ == rows_.size()) return acknowledge(context, std::nullopt);
  const ServerAnswer answer = answers_[delivered_];
  if (answer.is("early")) return deliver(context);
  if (answer.kind == ServerAnswer::Kind::unavailable && !answer.has_died &&
      std::exchange(is_cached_pid_, false))
    return parts_.guard.activate(context, target(), next(&Delivery::target_activated));
  const auto message = MessageBody::from(rows_[delivered_].body);
  if (answer.kind != ServerAnswer::Kind::failed ||
      message.crashes + 1 < message.notes.retry.attempts)
    return acknowledge(context, answer);
  crash_ = answer.value;
  confirmed_ = wall_ms(context);  // The handler may have outlasted the last confirmation.
  ask_own(context, rows_[delivered_], {}, &Delivery::bury_message);
}

void Delivery::bury_message(ProcessContext& context, const ServerAnswer& confirmation) {
  if (!confirmation.is("done")) return concluded(context, confirmation);
  const auto message = MessageBody::from(rows_[delivered_].body);
  const Term bury = burial(context, atom("cast"), message.bytes, tuple(atom("from"), server_),
                           message.notes.retry);
  ask(context, Party::target, table_change(in_turn(context, delivered_), {bury}),
      &Delivery::message_buried);
}

void Delivery::message_buried(ProcessContext& context, const ServerAnswer& answer) {
  if (!answer.is("done")) return acknowledge(context, answer);
  report_burial(context, target());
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
  // The erasure of a suspect or a dead letter must not get lost. An instance is on another member
  // only for a while, so its erasure is saved at once too.
  if (!obstacle && marked_.empty() && dead_.reason.is_nil() && pid_.node() == context.node_name()) {
    if (is_abandoned()) return;
    return access_.ask(
        context, pid_, table_change(atom("delivered"), operations), wall_ms(context),
        [self = shared_from_this(), operations](ProcessContext& own, const ServerAnswer& answer) {
          if (!answer.is("done")) self->conclude(own, operations);
          else if (!self->is_abandoned()) self->concluded(own, answer);
        });
  }
  const bool has_died = obstacle && obstacle->has_died;
  if (has_died) parts_.suspects.instance_died(context);
  // A later delivery may have added a mark, which this one must not overwrite.
  if (has_died && !is_current()) return concluded(context, {});
  if (has_died && !marked_.empty()) rows_ = std::exchange(marked_, {});
  for (std::size_t index = delivered_; index < marked_.size(); ++index)
    operations.push_back(rows_[index].update(rows_[index].due, rows_[index].body));
  if (obstacle) operations.push_back(postponement(context, *obstacle));
  conclude(context, std::move(operations));
}

Term Delivery::postponement(ProcessContext& context, const ServerAnswer& obstacle) const {
  const MessageRow& row = rows_[delivered_];
  auto message = MessageBody::from(row.body);
  auto delay = delay_asked_in(obstacle);
  if (obstacle.kind == ServerAnswer::Kind::failed) {
    delay = backoff_of(message.notes.retry, message.crashes++);
    if (message.crashes >= kReportedCrash) report_failure(context, obstacle.value, *delay);
  }
  if (delay) {
    message.notes = {message.notes.retry};
  } else {
    delay = backoff_of(kUnavailableRetry, message.postponements++);
    message.notes.marks = parts_.suspects.marks_of(context, row);
    if (obstacle.has_died) message.notes.marks = message.notes.marks.value_or(0);
    if (message.postponements >= kReportedPostponement)
      report_failure(context, obstacle.value, *delay);
    if (message.postponements == kLoggedPostponement)
      context.log(LogLevel::warning, "a message of " + server_text(server_) + " waits for " +
                                         server_text(target()) + ": " +
                                         failure_summary(obstacle.value));
  }
  message.notes.since = wall_ms(context);
  return row.update(shifted(*message.notes.since, *delay), message.term());
}

void Delivery::report_failure(ProcessContext& context, const Term& reason,
                              std::chrono::milliseconds pause) const {
  const SupervisorState* const sup = access_.supervisor(server_[0]);
  if (sup == nullptr) return;

  const std::string subject =
      is_timer() ? "a timer of " + server_text(server_) : "a message to " + server_text(target());
  sup->servers->failures().delivery_failed(subject + " keeps failing: " + failure_summary(reason),
                                           detail::saturated(pause), context.time().now);
}

// ---- receipts --------------------------------------------------------------------------------

void Delivery::check_receipts(ProcessContext& context) {
  const WallMs now = wall_ms(context);
  for (std::size_t index = 0; index < rows_.size(); ++index) {
    const MessageRow& row = rows_[index];
    if (const auto due = corrected_due(row, parts_.history, now); due && *due > now) {
      add_receipt_change(context, wait_until(row, *due, now));  // The clock has stepped ahead.
      continue;
    }
    const std::int64_t counter = ReceiptBody::from(row.body).counter;
    parts_.senders.check(context, {row.queue[1][0], server_, row.queue[1][1], counter},
                         std::bind_front(&Delivery::sender_checked, shared_from_this(), index));
  }
}

void Delivery::sender_checked(std::size_t index, ProcessContext& context, bool is_needed) {
  const MessageRow& row = rows_[index];
  auto receipt = ReceiptBody::from(row.body);
  if (!is_needed && receipt.is_released) return add_receipt_change(context, row.erase());
  receipt.is_released = !is_needed;
  const WallMs due = wall_ms(context) + (is_needed ? kReceiptIsKept : kReleasedReceiptIsKept);
  add_receipt_change(context, tuple(atom("set"), row.queue, to_term(due), receipt.term()));
}

// If a new message has renewed one of the receipts, the next listing has the others again.
void Delivery::add_receipt_change(ProcessContext& context, Term operation) {
  receipt_changes_.push_back(std::move(operation));
  if (receipt_changes_.size() < rows_.size() || is_abandoned()) return;
  std::vector<Term> guards;
  guards.reserve(rows_.size());
  for (const MessageRow& row : rows_) guards.push_back(row.is_present());
  ask(context, Party::own, table_change(Term::list(std::move(guards)), std::move(receipt_changes_)),
      &Delivery::concluded);
}

}  // namespace supervisorring
