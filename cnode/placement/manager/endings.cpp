#include "placement/manager/endings.h"

namespace supervisorring {

void Endings::depose(const Term& id) {
  if (children_.is_busy(id)) remove_entry(id);
}

void Endings::depose_paused(const Term& id) {
  depose(id);
  if (children_.local() != nullptr && !is_deposed(id)) release_held_requests(id);
}

void Endings::remove_entry(const Term& id) {
  if (deposed_.insert(id).second) effects_.add(MgrStop{id});
}

void Endings::stopped(const Term& id) {
  if (deposed_.erase(id) > 0 && !open_.contains(id)) release_held_requests(id);
}

void Endings::release_held_requests(const Term& id) {
  effects_.add(handoff::Command{{handoff::Side::source, id, {}}, handoff::Resume{}});
}

void Endings::passivate(const Term& id, const Term& pid) {
  const auto view = children_.running(id);
  if (!view || view->pid != pid || !view->spec.is_on_demand()) return;
  if (open_.contains(id) || is_deposed(id)) return;

  if (passivating_.try_emplace(id, pid).second) effects_.add(MgrPassivate{id, pid});
}

bool Endings::finish_passivation(const Term& id) {
  const auto found = passivating_.find(id);
  if (found == passivating_.end()) return false;
  const auto view = children_.running(id);
  if (view && view->pid == found->second) return false;

  passivating_.erase(found);
  return true;
}

void Endings::forget_all() {
  deposed_.clear();
  passivating_.clear();
}

}  // namespace supervisorring
