#include "supervision/supervisor/local_sup.h"

#include <algorithm>

#include "cluster/gossip/evidence.h"
#include "otp/supervisor/lost_child.h"
#include "otp/term/answer.h"
#include "otp/term/failure_summary.h"
#include "otp/term/reason_text.h"
#include "otp/util/overloaded.h"
#include "supervision/supervisor/failing_children.h"

namespace supervisorring {

namespace {

const Term kSupervisorTimeout = atom("$supervisor_timeout");

}  // namespace

LocalSup::LocalSup(const LocalParts& parts, std::shared_ptr<SupervisorState> sup, Term parent)
    : sup_(std::move(sup)),
      parent_(std::move(parent)),
      host_(parts.factory.children_of(*this, *sup_)),
      parts_{parts, sup_, *sup_, table_, calls_, *host_} {}

void LocalSup::started(ProcessContext& context) {
  sup_->local = std::make_unique<Supervisor>(sup_->name, sup_->flags);
  sup_->local->limit_starts(parts_.settings.max_starts());
  // This process ends the supervisor, so it outlives the function.
  sup_->local->set_backs_off([this](const Term& id, Instant now) {
    const auto view = sup_->local->find(id);
    return parts_.faults.backs_off(*sup_, id, now) ||
           (view && delegation_.has_fallback(view->spec));
  });
  sup_->open_local(*this, context.self());
  host_->started(context);
}

void LocalSup::ended(ProcessContext& context, const Term&) {
  sup_->close_local(context.time().now);
  parts_.store.follow(context, sup_->name, 0);
}

void LocalSup::handle_message(ProcessContext& context, const Term& message) {
  if (message.is_tagged("$gen_call", 3)) requests_.handle_call(context, message[1], message[2]);
  else if (message.is_tagged("EXIT", 3)) handle_exit(context, message[1], message[2]);
  else if (message == kSupervisorTimeout) handle_timeout(context);
  else if (!sup_->local_box.handle(context, message, this) &&
           !host_->handle_message(context, message) &&
           !activator_.handle_message(context, message) &&
           !editor_.handle_message(context, message) &&
           !handle_slow_start(context, *sup_, parts_.spec_writer, message) &&
           !message.is_tagged("$gen_cast", 2))
    context.log(LogLevel::warning, to_text(sup_->name) + " received an unexpected message: " +
                                       redacted_text(message, 200));
}

void LocalSup::handle_timeout(ProcessContext& context) {
  const Instant now = context.time().now;
  const Duration late = now - std::exchange(timer_at_, std::nullopt).value_or(now);
  if (late > kLateTick) sup_->local->was_paused(late);
  sup_->local->timeout(now);
}

void LocalSup::handle_exit(ProcessContext& context, const Term& pid, const Term& reason) {
  if (pid == parent_) return sup_->local->stop(reason, context.time().now);
  // Whoever stops an instance hears of its end by itself.
  const InstanceTable::Entry* const entry = table_.find(pid);
  if (entry == nullptr || entry->phase() != InstanceTable::Phase::stopping)
    exited(context, pid, reason);
}

void LocalSup::exited(ProcessContext& context, const Term& pid, const Term& reason) {
  if (const auto* const entry = table_.find(pid);
      entry != nullptr && entry->phase() < InstanceTable::Phase::serving) {
    if (entry->role() == Role::candidate) candidates_.exited(context, *entry, reason);
    // The next step of the start would see only `noproc`, which is a failure that counts.
    else if (lost::is_loss(reason)) starts_.fail(context, entry->token(), reason);
    return;
  }

  if (const auto id = sup_->flags.on_demand ? sup_->local->id_of(pid) : std::nullopt)
    activator_.server_exited(*id, unmarked(reason));
  exits_.exited(context, pid, reason);
}

std::optional<std::pair<Term, Role>> LocalSup::identify(const Term& pid) {
  if (auto id = sup_->local->id_of(pid)) return std::pair(*std::move(id), Role::holder);
  const InstanceTable::Entry* const entry = table_.find(pid);
  if (entry == nullptr || entry->phase() >= InstanceTable::Phase::serving) return std::nullopt;
  return std::pair(entry->id(), entry->role());
}

void LocalSup::start_children(ProcessContext& context, const std::vector<MgrStart>& starts) {
  const Instant now = context.time().now;
  for (const MgrStart& start : starts) {
    const auto answered = [this, id = start.spec->id](ProcessContext& own,
                                                      const CallResult& result) {
      sup_->tell_manager(own, [id, result](ChildManager& manager, Instant at) {
        if (!result.ok) manager.starts().store_refused(id);
        manager.start_done(id, result.ok ? result.value : error_answer(result.value), at);
      });
    };
    if (modules_.may_decline() && delegation_.start(context, *start.spec, answered)) continue;

    const CallId id = calls_.open(asked_by::Manager{start.spec->id});
    if (start.is_there) sup_->local->call(id, tuple(atom("restart_child"), start.spec->id), now);
    // The supervisor itself checks whether it takes significant children.
    else if (start.spec->significant)
      sup_->local->call(id, tuple(atom("start_child"), to_wire(*start.spec)), now);
    else sup_->local->start_child(id, start.spec, now);
  }
}

// ---- effects --------------------------------------------------------------------------------

void LocalSup::turn_ended(ProcessContext& context) {
  if (sup_->local_process != this) return;
  for (auto effects = sup_->local->take_effects(); !effects.empty();
       effects = sup_->local->take_effects())
    for (const SupEffect& effect : effects) perform(context, effect);

  host_->changed(context);
  calls_.answer_manager(context);
  tell_of_table(context);
  set_timer(context);
}

void LocalSup::perform(ProcessContext& context, const SupEffect& effect) {
  const Overloaded cases{[&](const SupStart& e) { starts_.start(context, e); },
                         [&](const SupAbandon& e) { starts_.abandon(context, e); },
                         [&](const SupExitChild& e) { exits_.stop(context, e); },
                         [&](const SupEndedForGood& e) { forget(context, e.id); },
                         [&](const SupFailing& e) { tell_of_failure(context, e); },
                         [&](const SupReply& e) { calls_.close(context, e); },
                         [&](const SupReport& e) {
                           const bool is_error = e.level == SupReport::Level::error;
                           context.log(is_error ? LogLevel::error : LogLevel::notice, e.text);
                         },
                         [&](const SupEnd& e) {
                           sup_->local_end = e.cause;
                           context.exit(e.reason);
                         }};
  std::visit(cases, effect);
}

void LocalSup::tell_of_table(ProcessContext& context) {
  const std::uint64_t changes = sup_->local->recent_changes().count();
  if (changes_told_ == changes) return;
  parts_.store.follow(context, sup_->name, std::exchange(changes_told_, changes));
  if (!sup_->manager) return;
  if (sup_->manager->watches_table() || sup_->router.has_waiting())
    sup_->tell_manager(context,
                       [](ChildManager& manager, Instant now) { manager.table_changed(now); });
  for (const Term& id : sup_->take_running_diverged())
    sup_->tell_manager(context,
                       [id](ChildManager& manager, Instant now) { manager.review(id, now); });
}

void LocalSup::set_timer(ProcessContext& context) {
  auto at = sup_->local->next_timeout();
  // Only a timer that is due during a pause reveals it.
  if (sup_->local->has_shutdown_timeouts()) at = std::min(*at, context.time().now + kLateTick);
  if (!at || (timer_at_ && *timer_at_ <= *at)) return;
  timer_at_ = at;
  context.send_after(std::max(Duration::zero(), *at - context.time().now), context.self(),
                     kSupervisorTimeout);
}

// A dynamic child that has ended for good is deleted. A static one stays in the table, as in OTP,
// and starts again when the ring changes. A supervisor without a module also deletes a child that
// has ended before the list of children has got it.
void LocalSup::forget(ProcessContext& context, const Term& id) {
  if (sup_->is_unlisted(id)) return activator_.forget_passivated(context, id);
  parts_.store.remove_ended(context, {sup_->name, id});
  parts_.faults.release(context, {sup_->name, id}, [](ProcessContext&, const StoreResult&) {});
  // A temporary child is in no list, and in the table no more.
  if (!sup_->list->spreads_itself() || !sup_->local->find(id)) return;
  const bool has_no_module = sup_->module.is_atom("supervisorring_plain") && !sup_->is_static(id);
  if (!has_no_module && !sup_->list->keeps(id)) return;
  calls_.tell(context, "delete_child", id);
  sup_->tell_manager(
      context, [id](ChildManager& manager, Instant now) { manager.names().deleted(id, now); });
  sup_->list->remove(context, id, [](ProcessContext&, const StoreResult&) {});
}

void LocalSup::send_back(ProcessContext& context, const ChildSpec& spec, const Term& reason) {
  if (!delegation_.has_fallback(spec) || parts_.faults.quarantine({sup_->name, spec.id})) return;
  sup_->tell_manager(
      context, [id = spec.id, crash = failure_summary(reason)](ChildManager& manager, Instant now) {
        manager.send_back(id, crash, now);
      });
}

void LocalSup::tell_of_failure(ProcessContext& context, const SupFailing& child) {
  if (child.delay)
    report_failure(*parts_.settings.host, parts_.faults, {sup_->name, child.id}, child.reason,
                   *child.delay);
  else parts_.faults.gave_up(context, *sup_, child.id, child.reason);
  if (const auto view = sup_->local->find(child.id); view && child.delay)
    send_back(context, view->spec, child.reason);
}

}  // namespace supervisorring
