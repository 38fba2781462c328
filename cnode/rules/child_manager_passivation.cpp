// How ChildManager stops the instances of children on demand, which then are only a saved state.
#include "rules/child_manager.h"

namespace supervisorring {

void ChildManager::passivate(const Term& id, const Term& pid, Instant) {
  const auto view = children_.running(id);
  if (!view || view->pid != pid || !view->spec.is_on_demand() || moves(id) || ending_.contains(id))
    return;
  if (passivating_.try_emplace(id, pid).second) effects_.add(MgrPassivate{id, pid});
}

void ChildManager::evict_down_to(std::size_t most, Instant now) {
  if (!local_) return;
  local_->for_oldest([&](const Supervisor::View& view) {
    if (local_->active() + local_->starting() <= most + passivating_.size()) return false;
    passivate(view.spec.id, view.pid, now);
    return true;
  });
}

// An instance that crashes meanwhile is restarted, and may have missed its handoff.
void ChildManager::follow_passivation(const Term& id, Instant now) {
  const auto found = passivating_.find(id);
  if (found == passivating_.end()) return;
  const auto view = children_.running(id);
  if (view && view->pid == found->second) return;
  passivating_.erase(found);
  KnownChild* const child = children_.find(id);
  if (!child) return;
  if (!children_.view(id)) children_.forget(id);
  else if (child->owner && !is_ours(child)) place_elsewhere(id, *child, now);
}

}  // namespace supervisorring
