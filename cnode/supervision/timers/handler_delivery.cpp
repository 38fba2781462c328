#include "supervision/timers/handler_delivery.h"

#include <algorithm>

#include "otp/term/failure_summary.h"
#include "supervisorring/any_duration.h"
#include "worker/server/wall_time.h"

namespace supervisorring {

std::chrono::milliseconds HandlerDelivery::backoff_of(const RetryPolicy& retry,
                                                      std::int64_t earlier_attempts) {
  std::int64_t pause = std::max<std::int64_t>(retry.first_ms, 1);
  for (; earlier_attempts > 0 && pause < retry.longest_ms; --earlier_attempts) pause *= 2;
  return std::chrono::milliseconds(std::min(pause, retry.longest_ms));
}

std::optional<std::chrono::milliseconds> HandlerDelivery::delay_asked_in(
    const ServerAnswer& answer) {
  if (answer.kind != ServerAnswer::Kind::replied || !answer.value.is_tagged("postponed", 2))
    return std::nullopt;
  return std::chrono::milliseconds(
      std::clamp<std::int64_t>(answer.value[1].as_int64().value_or(0), 0, kMaxTimerMs));
}

table::Append HandlerDelivery::burial(ProcessContext& context, const Term& callback,
                                      const Term& bytes, const Term& source,
                                      const RowNotes& notes) {
  const Term reason = binary(to_text(crash_, 500));
  dead_ = {callback, bytes, source, reason, wall_ms(context), notes.lasting()};
  return {RowQueue::of_dead_letters(), kParked, dead_.term()};
}

void HandlerDelivery::report_burial(ProcessContext& context, const Term& server) const {
  const auto [supervisor, id] = key_of_server(server);
  const Disclosure disclosure = access_.disclosure(supervisor);
  context.log(LogLevel::error, server_text(server) + " has a dead letter, see ringnode messages: " +
                                   redacted(dead_.reason.bytes(), disclosure) +
                                   (dead_.source[0].is_atom("from") ? ". It is a message from "
                                                                    : ". It is the timer ") +
                                   redacted_text(dead_.source[1], 200) + ": " +
                                   redacted_message(dead_.bytes.bytes(), disclosure));
  parts_.buried(context, target_pid_.node(),
                Term::map({{atom("supervisor"), supervisor},
                           {atom("id"), id},
                           {dead_.source[0], dead_.source[1]},
                           {atom("message"), dead_.bytes},
                           {atom("reason"), dead_.reason}}));
}

void HandlerDelivery::report_failure(ProcessContext& context, const Term& reason,
                                     std::chrono::milliseconds pause) const {
  const SupervisorState* const sup = access_.supervisor(key_of_server(server_).supervisor);
  if (sup == nullptr) return;

  sup->servers->failures().delivery_failed(subject() + " keeps failing: " + failure_summary(reason),
                                           detail::saturated(pause), context.time().now);
}

// ---- suspects --------------------------------------------------------------------------------

MessageRow HandlerDelivery::after_worker_death(MessageRow row) {
  RowNotes notes = RowNotes::in(row.body);
  notes.marks = notes.marks.value_or(0);
  notes.marked_in = Term();
  row.body = with_notes(row.body, notes);
  return row;
}

void HandlerDelivery::try_suspect(ProcessContext& context, std::int64_t marks) {
  if (!parts_.suspects.may_have_killed(context, rows_.front(), target_pid_)) --marks;
  if (marks <= 0) return mark(context, 1);
  rows_.resize(1);
  if (marks >= Suspects::kMaxMarks) {
    crash_ = atom(Suspects::kReason);
    return bury_suspect(context);
  }
  parts_.suspects.await_turn(
      context, target_pid_.node(), marks + 1,
      [this, alive = shared_from_this(), marks](ProcessContext& own, Suspects::Turn turn) {
        turn_ = turn;
        if (!is_current()) concluded(own, {});
        else if (turn == Suspects::Turn::none) missed_turn(own);
        else mark(own, marks + 1);
      });
}

void HandlerDelivery::mark(ProcessContext& context, std::int64_t marks) {
  std::vector<TableOperation> operations;
  marked_ = rows_;
  for (MessageRow& row : marked_) {
    RowNotes notes = RowNotes::in(row.body);
    notes.marks = marks;
    notes.marked_for = target_pid_;
    notes.marked_at = wall_ms(context);
    notes.marked_in = parts_.suspects.incarnation_of(target_pid_.node());
    row.body = with_notes(row.body, notes);
    operations.push_back(table::update(row, row.due, row.body));
  }
  confirm(context, std::move(operations));
}

void HandlerDelivery::confirm(ProcessContext& context, std::vector<TableOperation> operations) {
  confirmed_ = wall_ms(context);
  ask_own(context, table::has(rows_.front()), std::move(operations),
          next(&HandlerDelivery::confirmed));
}

// The mark of a superseded delivery may have waited through a death that another one has caused
// with the same mark. A further death would then go uncounted.
void HandlerDelivery::confirmed(ProcessContext& context, const ServerAnswer& answer) {
  if (!answer.is("done")) concluded(context, answer);
  else if (!marked_.empty() && !is_current()) concluded(context, {});
  else attempt(context);
}

void HandlerDelivery::end_turn(ProcessContext& context) {
  if (turn_ != Suspects::Turn::none)
    parts_.suspects.end_turn(context, target_pid_.node(),
                             std::exchange(turn_, Suspects::Turn::none));
}

}  // namespace supervisorring
