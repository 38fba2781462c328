#include "supervision/supervisor/local_sup.h"

#include <algorithm>

#include "cluster/gossip/evidence.h"
#include "otp/term/answer.h"
#include "otp/term/failure_summary.h"
#include "otp/term/reason_text.h"
#include "otp/util/overloaded.h"
#include "supervision/servers/activator.h"
#include "supervision/servers/message_editor.h"
#include "supervision/supervisor/failing_children.h"
#include "supervision/supervisor/slow_starts.h"

namespace supervisorring {

namespace {

const Term kSupervisorTimeout = atom("$supervisor_timeout");

}  // namespace

LocalSup::LocalSup(const LocalParts& parts, std::shared_ptr<SupervisorState> sup, Term parent)
    : parts_(parts), sup_(std::move(sup)), parent_(std::move(parent)) {}

LocalSup::~LocalSup() = default;

void LocalSup::started(ProcessContext& context) {
  sup_->local = std::make_unique<Supervisor>(sup_->name, sup_->flags);
  sup_->local->limit_starts(parts_.settings.max_starts());
  // This process ends the supervisor, so it outlives the function.
  sup_->local->set_backs_off([this](const Term& id, Instant now) {
    const auto view = sup_->local->find(id);
    return parts_.faults.backs_off(*sup_, id, now) ||
           (view && fallback_starts_.has_fallback(view->spec));
  });
  sup_->open_local(*this, context.self());

  host_ = parts_.factory.children_of(*this, parts_.workers, sup_);
  instances_ =
      std::make_unique<Instances>(*this, *host_, *sup_, parts_.settings, parts_.peers, parts_.store,
                                  parts_.faults, parts_.dropped, parts_.workers, parts_.native);
  const Activator::Parts parts{parts_.ring,          parts_.settings, parts_.views,
                               parts_.resolver,      parts_.store,    parts_.dispatcher,
                               parts_.process_budget};
  activator_ = std::make_unique<Activator>(parts, *this, *host_, *sup_);
  editor_ = std::make_unique<MessageEditor>(*this, *sup_, parts_.store, parts_.dispatcher);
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
  else if (!handle_in_parts(context, message) && !message.is_tagged("$gen_cast", 2))
    context.log(LogLevel::warning, to_text(sup_->name) + " received an unexpected message: " +
                                       redacted_text(message, 200));
  perform(context);
}

bool LocalSup::handle_in_parts(ProcessContext& context, const Term& message) {
  return sup_->local_box.handle(context, message) || host_->handle_message(context, message) ||
         (sup_->flags.on_demand && activator_->handle_message(context, message)) ||
         editor_->handle_message(context, message) ||
         handle_slow_start(context, *sup_, parts_.spec_writer, message);
}

void LocalSup::handle_timeout(ProcessContext& context) {
  const Instant now = context.time().now;
  const Duration late = now - std::exchange(timer_at_, std::nullopt).value_or(now);
  if (late > kLateTick) sup_->local->was_paused(late);
  sup_->local->timeout(now);
}

void LocalSup::handle_exit(ProcessContext& context, const Term& pid, const Term& reason) {
  const Instant now = context.time().now;
  if (pid == parent_) return sup_->local->stop(reason, now);
  if (!stopping_.contains(pid)) exited(context, pid, reason);
}

void LocalSup::exited(ProcessContext& context, const Term& pid, const Term& reason) {
  if (sup_->local->id_of(pid)) parts_.ambiguous_exits.note(pid, unmarked(reason));
  if (instances_->exited(context, pid, reason) || starts_.exited(context, pid, reason)) return;
  if (const auto id = sup_->flags.on_demand ? sup_->local->id_of(pid) : std::nullopt)
    activator_->server_exited(*id, reason);
  sup_->local->exited(pid, reason, context.time().now);
}

void LocalSup::execute(ProcessContext& context, const std::vector<handoff::Command>& commands) {
  for (const handoff::Command& command : commands) instances_->execute(context, command);
  perform(context);
}

std::optional<std::pair<Term, Role>> LocalSup::identify(const Term& pid) const {
  if (auto id = sup_->local->id_of(pid)) return std::pair(*std::move(id), Role::holder);
  if (auto id = instances_->candidate_of(pid)) return std::pair(*std::move(id), Role::candidate);
  if (auto id = starts_.id_of(pid)) return std::pair(*std::move(id), Role::holder);
  return std::nullopt;
}

void LocalSup::start_children(ProcessContext& context, const std::vector<MgrStart>& starts) {
  const Instant now = context.time().now;
  for (const MgrStart& start : starts) {
    if (delegate(context, start)) continue;
    const CallId id = calls_.open(asked_by::Manager{start.spec->id});
    if (start.is_there) sup_->local->call(id, tuple(atom("restart_child"), start.spec->id), now);
    // The supervisor itself checks whether it takes significant children.
    else if (start.spec->significant)
      sup_->local->call(id, tuple(atom("start_child"), to_wire(*start.spec)), now);
    else sup_->local->start_child(id, start.spec, now);
  }
  perform(context);
}

void LocalSup::delete_entry(ProcessContext& context, const Term& id) {
  sup_->local->call(calls_.unawaited(), tuple(atom("delete_child"), id), context.time().now);
}

void LocalSup::tell_starts_done(ProcessContext& context) {
  to_manager(context, [done = std::exchange(starts_done_, {})](ChildManager& manager, Instant now) {
    for (const StartDone& each : done) manager.start_done(each.id, each.result, now);
  });
}

// ---- effects --------------------------------------------------------------------------------

void LocalSup::perform(ProcessContext& context) {
  for (auto effects = sup_->local->take_effects(); !effects.empty();
       effects = sup_->local->take_effects()) {
    for (const SupEffect& effect : effects) {
      std::visit(Overloaded{[&](const SupStart& e) { starts_.start(context, e); },
                            [&](const SupAbandon& e) { starts_.abandon(context, e); },
                            [&](const SupExitChild& e) { exit_child(context, e); },
                            [&](const SupEndedForGood& e) { forget(context, e.id); },
                            [&](const SupFailing& e) { tell_of_failure(context, e); },
                            [&](const SupReply& e) { close_call(context, e); },
                            [&](const SupReport& e) {
                              const bool is_error = e.level == SupReport::Level::error;
                              context.log(is_error ? LogLevel::error : LogLevel::notice, e.text);
                            },
                            [&](const SupEnd& e) {
                              sup_->local_end = e.cause;
                              context.exit(e.reason);
                            }},
                 effect);
    }
  }
  host_->changed(context);
  if (!starts_done_.empty()) tell_starts_done(context);
  tell_of_table(context);
  set_timer(context);
}

void LocalSup::tell_of_table(ProcessContext& context) {
  const std::uint64_t changes = sup_->local->recent_changes().count();
  if (changes_told_ == changes) return;
  parts_.store.follow(context, sup_->name, std::exchange(changes_told_, changes));
  if (!sup_->manager) return;
  if (sup_->manager->watches_table() || sup_->router.has_waiting())
    to_manager(context, [](ChildManager& manager, Instant now) { manager.table_changed(now); });
  for (const Term& id : sup_->take_running_diverged())
    to_manager(context, [id](ChildManager& manager, Instant now) { manager.review(id, now); });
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

void LocalSup::exit_child(ProcessContext& context, const SupExitChild& exit) {
  if (host_->exit_child(context, exit)) return;
  const bool kill = exit.reason.is_atom("kill");
  if (!stopping_.insert(exit.pid).second) {
    if (kill) context.exit_signal(exit.pid, exit.reason);
    return;
  }
  const NativeShutdown how = kill ? NativeShutdown(NativeKill{}) : NativeShutdown(kForever);
  stop_native(context, parts_.native, exit.pid, how,
              [this, pid = exit.pid](ProcessContext& ctx, Term reason) {
                stopping_.erase(pid);
                if (sup_->local->id_of(pid)) parts_.ambiguous_exits.note(pid, reason);
                sup_->local->exited(pid, reason, ctx.time().now);
                perform(ctx);
              });
}

// A dynamic child that has ended for good is deleted. A static one stays in the table, as in OTP,
// and starts again when the ring changes. A supervisor without a module also deletes a child that
// has ended before the list of children has got it.
void LocalSup::forget(ProcessContext& context, const Term& id) {
  if (sup_->is_unlisted(id)) return activator_->forget_passivated(context, id);
  parts_.store.remove_ended(context, {sup_->name, id});
  parts_.faults.release(context, {sup_->name, id}, [](ProcessContext&, const StoreResult&) {});
  // A temporary child is in no list, and in the table no more.
  if (!sup_->list->spreads_itself() || !sup_->local->find(id)) return;
  const bool has_no_module = sup_->module.is_atom("supervisorring_plain") && !sup_->is_static(id);
  if (!has_no_module && !sup_->list->keeps(id)) return;
  delete_entry(context, id);
  to_manager(context,
             [id](ChildManager& manager, Instant now) { manager.names().deleted(id, now); });
  sup_->list->remove(context, id, [](ProcessContext&, const StoreResult&) {});
}

void LocalSup::close_call(ProcessContext& context, const SupReply& reply) {
  if (const auto caller = calls_.close(reply.call)) answer(context, *caller, reply);
}

void LocalSup::answer(ProcessContext& context, const SupCaller& caller, const SupReply& reply) {
  const Overloaded cases{[&](const asked_by::Process& by) { context.reply(by.from, reply.value); },
                         [&](const asked_by::Code& by) { by.then(context, reply.value); },
                         [&](const asked_by::Manager& by) {
                           starts_done_.push_back({by.child, reply.value});
                         },
                         [&](const asked_by::Activator& by) { by.then(context, reply); }};
  std::visit(cases, caller);
}

void LocalSup::to_manager(ProcessContext& context,
                          std::function<void(ChildManager&, Instant)> what) {
  sup_->manager_box.put(context, [sup = sup_, what = std::move(what)](ProcessContext& ctx) {
    what(*sup->manager, ctx.time().now);
  });
}

Term LocalSup::tag_of(CallId call) const { return calls_.tag_of(call).value_or(atom("none")); }

void LocalSup::call(ProcessContext& context, const Term& request, LocalRequests::Answer then) {
  sup_->local->call(calls_.open(asked_by::Code{std::move(then)}), request, context.time().now);
  perform(context);
}

// ---- children that their owner declines ------------------------------------------------------

bool LocalSup::delegate(ProcessContext& context, const MgrStart& start) {
  const auto answered = [this, id = start.spec->id](ProcessContext& own, const CallResult& result) {
    to_manager(own, [id, result](ChildManager& manager, Instant now) {
      if (!result.ok) manager.starts().store_refused(id);
      manager.start_done(id, result.ok ? result.value : error_answer(result.value), now);
    });
  };
  return fallback_starts_.delegate(context, *start.spec, answered);
}

void LocalSup::send_back(ProcessContext& context, const ChildSpec& spec, const Term& reason) {
  if (!fallback_starts_.has_fallback(spec) || parts_.faults.quarantine({sup_->name, spec.id}))
    return;
  to_manager(context,
             [id = spec.id, crash = failure_summary(reason)](ChildManager& manager, Instant now) {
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
