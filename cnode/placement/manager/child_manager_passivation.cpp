// How ChildManager stops the instances of children on demand, which then are only a saved state.
#include "placement/manager/child_manager.h"

namespace supervisorring {

void ChildManager::passivate(const Term& id, const Term& pid, Instant) {
  const auto view = children_.running(id);
  if (!view || view->pid != pid || !view->spec.is_on_demand() || moves(id) || ending_.contains(id))
    return;
  if (passivating_.try_emplace(id, pid).second) effects_.add(MgrPassivate{id, pid});
}

std::optional<ViewNumber> ChildManager::delegate(const Term& id, const Term& node) {
  const auto owner = owner_of(id);
  if (ownership_ != Ownership::recorded || !knows_holders() || !owner ||
      *owner != members_.self() || !others_.contains(node) || directory_.holder(id) ||
      children_.view(id) || moves(id))
    return std::nullopt;
  directory_.add(node, id);
  return directory_.view();
}

void ChildManager::delegation_declined(const Term& id, const Term& node, ViewNumber view) {
  if (view == directory_.view()) directory_.release(node, id);
}

bool ChildManager::accept_delegation(const Term& id, const Term& owner, ViewNumber view) {
  if (declaration_ != Declaration::sent || view != directory_.view() || !others_.contains(owner) ||
      stood_down_ || leaving_ || children_.view(id) || moves(id))
    return false;
  return declared_to_.try_emplace(id, owner).second;
}

// States that have diverged are merged by a handoff.
std::optional<ActivationTrials::Subject> ChildManager::trial_for(const Term& id,
                                                                 const Term& target) const {
  if (!local_->flags().on_demand || !children_.running(id)->spec.is_on_demand() ||
      ownership_ != Ownership::recorded || target == members_.self())
    return std::nullopt;
  const Standing standing = saved_->standing(id);
  if (standing == Standing::stale || standing == Standing::diverged || saved_->has_branches(id))
    return std::nullopt;
  return ActivationTrials::Subject{target, saved_->has_state(id)};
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
