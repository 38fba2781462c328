#include "supervision/port/beam_global_sup.h"

#include "cluster/member/requests.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

namespace {

const Term kEndBothMessage = atom("$end_both");

}  // namespace

void BeamGlobalSup::started(ProcessContext& context) {
  sup_->ended_by_intensity = false;
  parts_.faults.supervisor_started(sup_->name);
  context.cast(kSuperSupName, tuple(atom("monitor"), name_of_global_sup(sup_->name)));
  start_both(context);
}

void BeamGlobalSup::start_both(ProcessContext& context) {
  gave_up_ = ending_ = false;
  const auto local = context.spawn(parts_.processes.local_sup(sup_, context.self()),
                                   SpawnOptions{sup_->name, TrapExit::yes, context.self()});
  const auto manager =
      context.spawn(parts_.processes.manager(sup_),
                    SpawnOptions{name_of_child_manager(sup_->name), TrapExit::no, context.self()});
  if (!local || !manager) {
    sup_->why = "its names are taken in the program";
    context.log(LogLevel::error,
                "supervisor " + to_text(sup_->name) + " does not start: " + sup_->why);
    return context.exit(atom("shutdown"));
  }
  local_ = *local;
  manager_ = *manager;
  sup_->phase = SupervisorPhase::running;
  context.log(LogLevel::info, "supervisor " + to_text(sup_->name) + " runs here");
  context.send(kPeerName, tuple(atom("$announce"), sup_->name));
}

void BeamGlobalSup::handle_message(ProcessContext& context, const Term& message) {
  if (message.is_tagged("EXIT", 3)) return handle_exit(context, message[1], message[2]);
  if (message.is_tagged("$restarted", 3)) return handle_restarted(context, message[1], message[2]);
  if (message.is_tagged("$gone", 2)) return handle_gone(context, message[1]);
  if (message == kEndBothMessage && ending_) return end_both(context);
}

void BeamGlobalSup::handle_exit(ProcessContext& context, const Term& pid, const Term& reason) {
  const bool was_local = pid == local_, was_manager = pid == manager_;
  if (!was_local && !was_manager) return;
  (was_local ? local_ : manager_) = Term();
  if (!ending_) {
    sup_->phase = SupervisorPhase::restarting;
    sup_->why = "its local supervisor ended: " + to_text(reason, 200);
    context.log(LogLevel::warning, "supervisor " + to_text(sup_->name) + ": " + sup_->why);
    // After an auto_shutdown the BEAM's process ends too, and restarts nothing.
    const bool done = was_local && sup_->local_end == SupEndCause::auto_shutdown;
    gave_up_ = !done;
    beam_.order(tuple(atom(done ? "supervisor_done" : "supervisor_ended"), sup_->name, reason));
    end_both(context);
  }
  go_on(context);
}

// Ends both without stopping the children one by one. Those on the BEAM are gone already, and C++
// children end with the process that they are linked to.
void BeamGlobalSup::end_both(ProcessContext& context) {
  ending_ = true;
  const bool local_begins = local_.is_pid() && !sup_->local_box.is_open(),
             manager_begins = manager_.is_pid() && !sup_->manager_box.is_open();
  // Asks again until each has begun or has ended.
  if (local_begins || manager_begins) return context.send(context.self(), kEndBothMessage);
  const auto end = [](ProcessContext& own) { own.exit(atom("shutdown")); };
  if (local_.is_pid()) sup_->local_box.put(context, end);
  if (manager_.is_pid()) sup_->manager_box.put(context, end);
}

void BeamGlobalSup::handle_restarted(ProcessContext& context, const Term& local,
                                     const Term& manager) {
  restart_ = tuple(local, manager);
  sup_->phase = SupervisorPhase::restarting;
  if (!ending_) end_both(context);
  go_on(context);
}

void BeamGlobalSup::handle_gone(ProcessContext& context, const Term& reason) {
  gone_ = reason;
  sup_->ended_by_intensity = gave_up_ && !reason.is_atom("killed");
  if (!ending_) end_both(context);
  go_on(context);
}

void BeamGlobalSup::go_on(ProcessContext& context) {
  if (local_.is_pid() || manager_.is_pid()) return;
  if (gone_) return context.exit(*gone_);
  if (!restart_) return;
  beam_.stand_in(sup_->name, (*restart_)[0]);
  beam_.stand_in(name_of_child_manager(sup_->name), (*restart_)[1]);
  restart_.reset();
  beam_.forget_children(sup_->name);
  start_both(context);
}

void BeamGlobalSup::ended(ProcessContext& context, const Term& reason) {
  sup_->phase = SupervisorPhase::down;
  sup_->down_since = context.time().now;
  sup_->why = "it ended: " + to_text(reason, 200);
  beam_.forget(sup_->name);
  parts_.resolver.ended(*sup_);
  context.send(kPeerName, tuple(atom("$announce"), sup_->name));
}

}  // namespace supervisorring
