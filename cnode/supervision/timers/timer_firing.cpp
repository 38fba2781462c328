#include "supervision/timers/timer_firing.h"

#include <algorithm>

#include "otp/supervisor/lost_child.h"
#include "supervision/timers/due_scanner.h"
#include "supervision/timers/row_times.h"

namespace supervisorring {

void TimerFiring::start(ProcessContext& context, WallMs /*confirmed*/) {
  if (const auto correction = correction_of(context, row()))
    return conclude(context, {*correction});

  target_pid_ = pid_;
  if (const auto marks = parts_.suspects.marks_of(context, row())) try_suspect(context, *marks);
  else attempt(context);
}

// A periodic timer keeps its phase, and skips the periods that it has missed. It fires before `at`
// if the clock has stepped back.
TableOperation TimerFiring::after_firing(ProcessContext& context) const {
  auto timer = TimerBody::from(row().body);
  if (timer.every_ms == 0) return table::erase(row());
  const WallMs now = wall_ms(context);
  const WallMs fired_at = timer.at > now + 2 * RingTime::kTolerance ? now : std::max(now, timer.at);
  const std::chrono::milliseconds period(timer.every_ms);
  timer.at = shifted(fired_at, period - ((fired_at - timer.at) % period + period) % period);
  timer.crashes = 0;
  timer.notes = timer.notes.lasting(now);
  return table::Set{row().queue, timer.at, timer.term()};
}

void TimerFiring::attempt(ProcessContext& context) {
  // The mark and the turn of a suspect are for the member that it has left meanwhile.
  if (pid_.node() != target_pid_.node()) return concluded(context, {});

  const auto timer = TimerBody::from(row().body);
  const table::RunHandler job{timer.callback, timer.bytes, timer.notes.meta};
  access_.ask(context, pid_, {table::has(row()), {after_firing(context)}, job}, wall_ms(context),
              next(&TimerFiring::fired));
}

void TimerFiring::fired(ProcessContext& context, const ServerAnswer& answer) {
  end_turn(context);
  const auto timer = TimerBody::from(row().body);
  if (answer.has_died) parts_.suspects.instance_died(context);
  if (answer.has_died && lost::may_be_cause(answer.value) && is_current()) {
    const MessageRow suspect = after_worker_death(marked_.empty() ? row() : marked_.front());
    return conclude(context, {table::update(row(), row().due, suspect.body)});
  }
  if (delay_asked_in(answer)) return postpone_timer(context, answer);
  if (answer.kind == ServerAnswer::Kind::unavailable && !answer.has_died && !marked_.empty())
    return conclude(context, {table::update(row(), row().due, row().body)});
  if (answer.kind != ServerAnswer::Kind::failed) {
    if (timer.every_ms == 0 && length_ == 1) end_ = End::drained;
    return concluded(context, answer);
  }
  if (timer.crashes + 1 < timer.notes.retry.attempts) return postpone_timer(context, answer);
  crash_ = answer.value;
  bury_timer(context, after_firing(context));
}

void TimerFiring::bury_suspect(ProcessContext& context) {
  const bool repeats = TimerBody::from(row().body).every_ms > 0;
  if (repeats) bury_timer(context, table::update(row(), kSuspended, row().body));
  else bury_timer(context, table::erase(row()));
}

void TimerFiring::bury_timer(ProcessContext& context, const TableOperation& operation) {
  const auto timer = TimerBody::from(row().body);
  const Term& name = row().queue.timer_name();
  const Term retried = name.is_tagged("$retry", 3) ? name[1] : Term();
  const Term source =
      retried.is_tuple(2) && retried[0].is_atom() ? retried : tuple(atom("name"), name);
  ask_own(context, table::has(row()),
          {operation, burial(context, timer.callback, timer.bytes, source, timer.notes)},
          next(&TimerFiring::timer_buried));
}

void TimerFiring::timer_buried(ProcessContext& context, const ServerAnswer& answer) {
  const WallMs now = wall_ms(context);
  if (answer.is("full"))
    return conclude(context, {wait_until(row(), now + kLongestPostponement, now)});
  if (answer.is("done")) report_burial(context, server_);
  concluded(context, answer);
}

void TimerFiring::postpone_timer(ProcessContext& context, const ServerAnswer& obstacle) {
  auto timer = TimerBody::from(row().body);
  const auto asked = delay_asked_in(obstacle);
  const auto delay = asked ? *asked : backoff_of(timer.notes.retry, timer.crashes++);
  if (!asked && timer.crashes >= kReportedCrash) report_failure(context, obstacle.value, delay);
  const WallMs now = wall_ms(context);
  timer.notes = timer.notes.lasting(now);
  conclude(context, {table::update(row(), shifted(now, delay), timer.term())});
}

}  // namespace supervisorring
