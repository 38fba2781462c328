#include "supervision/supervisor/child_exits.h"

#include "otp/term/answer.h"
#include "otp/term/reason_text.h"

namespace supervisorring {

// Within this time, an instance has terminated and its exit signal has spread.
constexpr Duration kWarningLasts = std::chrono::seconds(30);

void ChildExits::stop(ProcessContext& context, const SupExitChild& exit) {
  const auto id = sup_.local->id_of(exit.pid);
  if (parts_.host.exit_child(context, exit) || !id) return;
  const bool kill = exit.reason.is_atom("kill");
  const InstanceTable::Entry* const entry = parts_.table.find(exit.pid);
  if (entry != nullptr && entry->phase() == InstanceTable::Phase::stopping) {
    if (kill) context.exit_signal(exit.pid, exit.reason);
    return;
  }

  parts_.advance(*id, exit.pid, InstanceTable::Phase::stopping);
  stop_native(context, parts_.native, exit.pid,
              kill ? NativeShutdown(NativeKill{}) : NativeShutdown(kForever),
              [this, pid = exit.pid](ProcessContext& own, const Term& reason) {
                exited(own, pid, reason);
              });
}

void ChildExits::warn(const Term& pid, const Term& cause, Instant now) {
  if (sup_.local->id_of(pid)) warned_.insert_or_assign(pid, Warning{cause, now + kWarningLasts});
}

ExitCause ChildExits::take_cause(const Term& pid, const Term& reported, Instant now) {
  const Term& reason = unmarked(reported);
  Term cause = &reason != &reported ? reported[1] : Term();
  if (const auto warning = warned_.extract(pid);
      warning && now < warning.mapped().until &&
      (reason.is_atom("shutdown") || warning.mapped().cause.is_atom("stop")))
    cause = warning.mapped().cause;
  if (cause.is_atom("stop") || parts_.ring.leaving() || parts_.ring.minority())
    return ExitCause::member_stops;

  // That is how a C++ instance exits after its handoff, and any server that is passivated.
  const bool is_of_handoff = reason.is_tagged("shutdown", 2) &&
                             (reason[1].is_atom("passivated") ||
                              (reason[1].is_tagged("moved", 2) && reason[1][1].is_pid()));
  return cause.is_atom() || is_of_handoff ? ExitCause::link : ExitCause::unknown;
}

void ChildExits::exited(ProcessContext& context, const Term& pid, const Term& reported) {
  const Instant now = context.time().now;
  const Term& reason = unmarked(reported);
  const ExitCause cause = take_cause(pid, reported, now);
  const InstanceTable::Entry* const entry = parts_.table.find(pid);
  const bool was_transferred = entry != nullptr && entry->transferred_by;
  if (entry != nullptr && entry->phase() == InstanceTable::Phase::terminating &&
      is_abnormal_stop(reason))
    parts_.dropped.report(context, *parts_.settings.host, parts_.key_of(entry->id()),
                          "it was stopped for a handoff, and did not terminate in order: " +
                              redacted_text(reason, 200));
  parts_.table.erase(entry);

  const auto id = sup_.local->id_of(pid);
  if (!id) return;
  parts_.ambiguous_exits.note(pid, reason);
  const Supervisor::View child = *sup_.local->find(*id);
  const bool may_be_spared = !is_abnormal_stop(reason) && !child.spec.is_on_demand() &&
                             child.state == Supervisor::ChildState::running &&
                             !sup_.local->stopping();
  switch (may_be_spared ? judge_exit({child.spec.restart, cause, was_transferred})
                        : ExitVerdict::counts) {
    case ExitVerdict::counts: return sup_.local->exited(pid, reason, now);
    case ExitVerdict::moves: return sup_.local->moved_away(*id, now);
    case ExitVerdict::is_left: sup_.local->moved_away(*id, now); return parts_.end_holding(*id);
    case ExitVerdict::restarts_free:
      sup_.local->set_excused(*id, true);
      return sup_.local->exited(pid, tuple(atom("linked_process_ended"), reason), now);
  }
}

}  // namespace supervisorring
