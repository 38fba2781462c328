#include "supervision/member/top_sup.h"

#include "cluster/member/requests.h"
#include "supervision/supervisor/global_sup.h"

namespace supervisorring {

TopSup::TopSup(const RingView& ring, const Supervisors& supervisors, ProcessFactory& processes,
               TopSupHandle& handle, std::optional<TopIntensity> intensity, GiveUp give_up)
    : ring_(ring),
      supervisors_(supervisors),
      processes_(processes),
      handle_(handle),
      limit_(intensity),
      give_up_(std::move(give_up)) {
  if (limit_) intensity_.emplace(limit_->restarts, limit_->period_s);
}

void TopSup::started(ProcessContext& context) {
  handle_.box.open(context.self());
  handle_.process = this;
  for (const auto& [name, sup] : supervisors_) start(context, sup);
}

void TopSup::handle_message(ProcessContext& context, const Term& message) {
  if (handle_.box.handle(context, message)) return;
  if (message.is_tagged("EXIT", 3)) return handle_exit(context, message[1]);
  if (!message.is_tagged("DOWN", 5)) return;
  const auto free = waiting_.extract(message[1]);
  if (!free.empty()) start(context, free.mapped());
}

// Processes of the supervisor's last run may still be ending: waits until their names are free.
void TopSup::start(ProcessContext& context, const std::shared_ptr<SupervisorState>& sup) {
  sup->phase = SupervisorPhase::reading;
  sup->down_since.reset();
  for (const Term& name :
       {name_of_global_sup(sup->name), sup->name, name_of_child_manager(sup->name)}) {
    if (context.whereis(name)) return void(waiting_.emplace(context.monitor(name), sup));
  }
  if (const auto pid = spawn_global_sup(context, processes_, sup)) running_.emplace(*pid, sup);
}

void TopSup::handle_exit(ProcessContext& context, const Term& pid) {
  const auto ended = running_.extract(pid);
  if (ended.empty() || !intensity_ || gave_up_ || ring_.leaving()) return;
  const auto& sup = ended.mapped();
  // It is not started again, like a transient child in OTP.
  if (sup->local_end == SupEndCause::auto_shutdown) return;
  const std::string what = "supervisor " + to_text(sup->name) + " ended here (" + sup->why + ")";
  if (intensity_->add(context.time().now)) {
    context.log(LogLevel::notice, what + ": starting it again");
    return start(context, sup);
  }
  gave_up_ = true;
  const std::string why = what + ", " + std::to_string(intensity_->counted()) +
                          " ends of supervisors within " + std::to_string(limit_->period_s) +
                          " s: giving up";
  context.log(LogLevel::error, why);
  give_up_(context, why);
}

void TopSupHandle::start(ProcessContext& context, const std::shared_ptr<SupervisorState>& sup) {
  sup->phase = SupervisorPhase::reading;
  sup->down_since.reset();
  box.put(context, [this, sup](ProcessContext& top) { process->start(top, sup); });
}

}  // namespace supervisorring
