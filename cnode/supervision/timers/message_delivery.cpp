#include "supervision/timers/message_delivery.h"

#include <algorithm>

#include "otp/supervisor/lost_child.h"
#include "otp/term/failure_summary.h"
#include "supervision/timers/due_scanner.h"
#include "supervision/timers/row_times.h"

namespace supervisorring {
namespace {

// An unavailable target is tried for ever.
constexpr RetryPolicy kUnavailableRetry{kMaxTimerMs, 50,
                                        kLongestPostponement / std::chrono::milliseconds(1)};
// By then a failover is over.
constexpr std::int64_t kLoggedPostponement = 10;
// Health hears of this postponement and all later ones. Those before it take 6 s.
constexpr std::int64_t kReportedPostponement = 8;
// An older write would leave the delivery too little time before it expires.
constexpr Duration kConfirmationLasts = std::chrono::seconds(5);
// A delivery that was queued accepts an older one, or each wait would cost a write.
constexpr Duration kConfirmationOfWaiterLasts = std::chrono::seconds(20);
constexpr std::chrono::milliseconds kReportedLateness{1'000};
// A queue that is forgotten only has its next bad message tried in full.
constexpr std::size_t kMaxRememberedBurials = 10'000;

// The first frame of an Erlang stack trace tells that from an error inside a handler.
bool has_no_handler(const Term& reason) {
  if (reason.is_tagged("bad_request", 2)) return true;
  if (!reason.is_tagged("function_clause", 2) && !reason.is_tagged("undef", 2)) return false;
  const Term& stack = reason[1];
  return stack.is_proper_list() && stack.size() > 0 && stack[0].is_tuple(4) &&
         stack[0][1].is_atom("handle_cast");
}

bool finds_passivated(const ServerAnswer& answer) {
  return answer.kind == ServerAnswer::Kind::unavailable &&
         (answer.value.is_atom("noproc") ||
          answer.value == tuple(atom("shutdown"), atom("passivated")));
}

}  // namespace

void MessageDelivery::start(ProcessContext& context, WallMs confirmed) {
  if (const auto correction = correction_of(context, rows_.front()))
    return conclude(context, {*correction});

  // Each origin has a receipt of its own, so only its messages can guard each other's order.
  const auto goes_apart = [origin = rows_.front().id.origin](const MessageRow& row) {
    return row.id.origin != origin || RowNotes::in(row.body).marks > 0;
  };
  rows_.erase(std::find_if(rows_.begin() + 1, rows_.end(), goes_apart), rows_.end());
  confirmed_ = confirmed;

  const auto cached = access_.recent_pid(context, target());
  const bool is_suspect = parts_.suspects.marks_of(context, rows_.front()).has_value();
  if (is_suspect) parts_.guard.suspect(target());
  is_cached_pid_ = cached && !is_suspect;
  if (is_cached_pid_) activated(context, {ServerAnswer::Kind::replied, *cached});
  else enter_activating(context);
}

// ---- activating --------------------------------------------------------------------------------

void MessageDelivery::enter_activating(ProcessContext& context) {
  parts_.guard.activate(context, target(), next(&MessageDelivery::activated));
}

void MessageDelivery::activated(ProcessContext& context, const ServerAnswer& answer) {
  if (!is_current()) return concluded(context, {});
  if (answer.kind != ServerAnswer::Kind::replied)
    return enter_acknowledging(context,
                               ServerAnswer{.value = answer.value, .has_died = answer.has_died});
  target_pid_ = answer.value;
  enter_confirming(context, kConfirmationLasts);
}

// ---- confirming --------------------------------------------------------------------------------

// A fenced instance may list messages whose receipts are long gone, but it cannot write.
void MessageDelivery::enter_confirming(ProcessContext& context, Duration confirmation_lasts) {
  if (const auto marks = parts_.suspects.marks_of(context, rows_[delivered_])) {
    if (delivered_ > 0) return enter_acknowledging(context, std::nullopt);
    // A batch cannot shrink once it is marked.
    const std::size_t room = std::max(parts_.windows.room(target_pid_), TargetWindows::kLeast);
    rows_.resize(std::min(rows_.size(), room));
    return try_suspect(context, *marks);
  }

  const WallMs now = wall_ms(context);
  if (confirmed_ <= now && now < confirmed_ + confirmation_lasts) return attempt(context);
  confirm(context, {});
}

void MessageDelivery::missed_turn(ProcessContext& context) {
  enter_acknowledging(context, ServerAnswer{.value = atom("no_turn")});
}

// ---- queued ------------------------------------------------------------------------------------

// The confirmation leads here, and straight on if there is room.
// Only a few suspects have a turn at a time, and it would run out while they wait for room.
void MessageDelivery::attempt(ProcessContext& context) {
  if (parts_.windows.is_overloaded(target_pid_))
    return enter_acknowledging(context, ServerAnswer{.value = atom("overloaded")});
  if (has_turn()) return enter_sending(context);

  const std::size_t room = parts_.windows.room(target_pid_);
  if (room == 0)
    return parts_.windows.wait(target_pid_,
                               [this, alive = shared_from_this()](ProcessContext& own) {
                                 if (!is_abandoned()) got_room(own);
                               });
  if (marked_.empty()) rows_.resize(std::min(rows_.size(), delivered_ + room));
  enter_sending(context);
}

// The instance may have moved or died meanwhile.
void MessageDelivery::got_room(ProcessContext& context) {
  if (!is_current()) return concluded(context, {});
  is_cached_pid_ = true;
  if (marked_.empty()) enter_confirming(context, kConfirmationOfWaiterLasts);
  else if (wall_ms(context) < confirmed_ + kConfirmationOfWaiterLasts) enter_sending(context);
  else enter_acknowledging(context, ServerAnswer{.value = atom("overloaded")});
}

// ---- sending -----------------------------------------------------------------------------------

table::Next MessageDelivery::in_turn(ProcessContext& context, std::size_t index) const {
  const RowId& id = rows_[index].id;
  const std::int64_t previous = index == delivered_ ? 0 : rows_[index - 1].id.counter;
  const RowQueue receipt(ReceiptKey{server_, id.origin});
  return {receipt, previous, id.counter, wall_ms(context) + kReceiptIsKept};
}

void MessageDelivery::enter_sending(ProcessContext& context) {
  answers_.resize(rows_.size());
  unanswered_ = rows_.size() - delivered_;
  batch_ = parts_.windows.open(target_pid_, unanswered_, context.time().now);
  for (std::size_t index = delivered_; index < rows_.size(); ++index) {
    const auto message = MessageBody::from(rows_[index].body);
    const table::RunHandler job{atom("cast"), message.bytes, message.notes.meta};
    access_.ask(context, target_pid_, {in_turn(context, index), {}, job}, confirmed_,
                [this, alive = shared_from_this(), index](ProcessContext& own, const auto& answer) {
                  answers_[index] = answer;
                  if (--unanswered_ == 0) batch_answered(own);
                });
  }
}

void MessageDelivery::batch_answered(ProcessContext& context) {
  parts_.windows.close(batch_, context.time().now);
  while (const auto waiter = parts_.windows.take_waiter(batch_.target)) waiter(context);
  const std::size_t first = delivered_;
  while (delivered_ < rows_.size() && answers_[delivered_].is("done")) ++delivered_;
  report_lateness(context, first);

  // After a postponement, a write would again lie between the activation and the batch, so a
  // distant target could be gone each time. Its activation has just succeeded, and needs no guard.
  const bool has_missed = delivered_ < rows_.size() && finds_passivated(answers_[delivered_]);
  if (has_missed && !is_cached_pid_ && is_current() && reactivations_++ < kMaxReactivations)
    return access_.activate(context, target(), next(&MessageDelivery::reactivated));

  end_turn(context);
  if (!is_abandoned()) leave_sending(context);
}

// The backlog lies with the senders, so the target's member cannot see it.
void MessageDelivery::report_lateness(ProcessContext& context, std::size_t first) const {
  std::chrono::milliseconds late{};
  for (std::size_t index = first; index < delivered_; ++index)
    late = std::max(late, wall_ms(context) - rows_[index].due);
  if (late < kReportedLateness) return;

  const auto [supervisor, id] = key_of_server(target());
  const Term load = Term::map({{atom("late_ms"), integer(late.count())}});
  context.send_noconnect(tuple(supervisor, target_pid_.node()),
                         tuple(atom("server_load"), id, load));
}

// The requests may have overtaken each other, but the first of them is never early.
void MessageDelivery::leave_sending(ProcessContext& context) {
  if (delivered_ == rows_.size()) return enter_acknowledging(context, std::nullopt);
  const ServerAnswer answer = answers_[delivered_];
  if (answer.is("early")) return attempt(context);
  if (answer.kind == ServerAnswer::Kind::unavailable && !answer.has_died &&
      std::exchange(is_cached_pid_, false))
    return enter_activating(context);

  if (answer.kind != ServerAnswer::Kind::failed || !is_last_attempt(context, answer.value))
    return enter_acknowledging(context, answer);
  crash_ = answer.value;
  enter_burying(context);
}

bool MessageDelivery::is_last_attempt(ProcessContext& context, const Term& reason) const {
  const MessageRow& row = rows_[delivered_];
  const auto message = MessageBody::from(row.body);
  const RetryPolicy& retry = message.notes.retry;
  if (message.crashes + 1 >= retry.attempts) return true;

  const auto burial = parts_.burials.find(tuple(server_, target()));
  if (burial == parts_.burials.end() || burial->second < row.due || !has_no_handler(reason))
    return false;

  // The pauses stop growing within the bits of a number, and there may be any number of attempts.
  const std::int64_t growing = std::min<std::int64_t>(retry.attempts - 1, 64);
  std::chrono::duration<double, std::milli> attempts_last = backoff_of(retry, growing);
  attempts_last *= static_cast<double>(retry.attempts - 1 - growing);
  for (std::int64_t done = 0; done < growing; ++done) attempts_last += backoff_of(retry, done);
  return wall_ms(context) - row.due >= attempts_last;
}

// ---- reactivating ------------------------------------------------------------------------------

// The mark and the turn of a suspect hold for each instance on the same member.
void MessageDelivery::reactivated(ProcessContext& context, const ServerAnswer& answer) {
  const bool has_stayed =
      answer.kind == ServerAnswer::Kind::replied && answer.value.node() == target_pid_.node();
  if (!is_current()) return concluded(context, {});
  if (has_stayed) {
    target_pid_ = answer.value;
    return attempt(context);
  }

  end_turn(context);
  leave_sending(context);
}

// ---- burying -----------------------------------------------------------------------------------

void MessageDelivery::enter_burying(ProcessContext& context) {
  confirmed_ = wall_ms(context);  // The handler may have outlasted the last confirmation.
  ask_own(context, table::has(rows_[delivered_]), {}, next(&MessageDelivery::burial_confirmed));
}

void MessageDelivery::burial_confirmed(ProcessContext& context, const ServerAnswer& confirmation) {
  if (!confirmation.is("done")) return concluded(context, confirmation);
  const auto message = MessageBody::from(rows_[delivered_].body);
  const table::Append bury =
      burial(context, atom("cast"), message.bytes, tuple(atom("from"), server_), message.notes);
  ask(context, {target(), &target_pid_, confirmed_}, {in_turn(context, delivered_), {bury}},
      next(&MessageDelivery::buried));
}

void MessageDelivery::buried(ProcessContext& context, const ServerAnswer& answer) {
  if (!answer.is("done")) return enter_acknowledging(context, answer);
  report_burial(context, target());

  const Term queue = tuple(server_, target());
  parts_.burials.erase(queue);
  parts_.burials.try_emplace(queue, wall_ms(context));
  if (parts_.burials.size() > kMaxRememberedBurials) parts_.burials.erase(parts_.burials.begin());

  ++delivered_;
  enter_acknowledging(context, std::nullopt);
}

// ---- acknowledging -----------------------------------------------------------------------------

// Erases what has been delivered, and postpones the next message if it has met an obstacle.
void MessageDelivery::enter_acknowledging(ProcessContext& context,
                                          const std::optional<ServerAnswer>& obstacle) {
  std::vector<TableOperation> operations;
  operations.reserve(delivered_ + 1);
  for (std::size_t index = 0; index < delivered_; ++index)
    operations.push_back(table::erase(rows_[index]));
  if (delivered_ == length_) end_ = End::drained;

  // The erasure of a suspect or a dead letter must not get lost. An instance is on another member
  // only for a while, so its erasure is saved at once too.
  if (!obstacle && marked_.empty() && !has_buried() && pid_.node() == context.node_name()) {
    if (is_abandoned()) return;
    return access_.ask(context, pid_, {table::Delivered{}, operations}, wall_ms(context),
                       [this, alive = shared_from_this(), operations](ProcessContext& own,
                                                                      const ServerAnswer& answer) {
                         if (!answer.is("done")) conclude(own, operations);
                         else if (!is_abandoned()) concluded(own, answer);
                       });
  }

  const bool has_died = obstacle && obstacle->has_died;
  if (has_died) parts_.suspects.instance_died(context);
  // A later delivery may have added a mark, which this one must not overwrite.
  if (has_died && !is_current()) return concluded(context, {});
  if (has_died && !marked_.empty()) rows_ = std::exchange(marked_, {});
  if (has_died && lost::may_be_cause(obstacle->value))
    rows_[delivered_] = after_worker_death(rows_[delivered_]);

  // A suspect that has killed nobody gets its rows back without this attempt's mark.
  for (std::size_t index = delivered_; index < marked_.size(); ++index)
    operations.push_back(table::update(rows_[index], rows_[index].due, rows_[index].body));
  if (obstacle) operations.push_back(postponement(context, *obstacle));
  conclude(context, std::move(operations));
}

table::Update MessageDelivery::postponement(ProcessContext& context,
                                            const ServerAnswer& obstacle) const {
  const MessageRow& row = rows_[delivered_];
  auto message = MessageBody::from(row.body);
  auto delay = delay_asked_in(obstacle);
  if (obstacle.kind == ServerAnswer::Kind::failed) {
    delay = backoff_of(message.notes.retry, message.crashes++);
    if (message.crashes >= kReportedCrash) report_failure(context, obstacle.value, *delay);
  }
  if (delay) {
    message.notes = message.notes.lasting();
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
  return table::update(row, shifted(*message.notes.since, *delay), message.term());
}

}  // namespace supervisorring
