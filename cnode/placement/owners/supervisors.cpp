#include "placement/owners/supervisors.h"

namespace supervisorring {

void SupervisorState::close_local(Instant now) {
  local_box.close();
  local_process = nullptr;
  if (manager) manager->attach(nullptr, now);
  local.reset();
}

void SupervisorState::tell_manager(ProcessContext& from,
                                   SharedFunction<void(ChildManager&, Instant)> what) {
  manager_box.put(from, [this, what = std::move(what)](ProcessContext& own) {
    what(*manager, own.time().now);
  });
}

std::shared_ptr<SpecSource> SupervisorState::make_list(Host& host, SpecStore& lists) const {
  const auto* const remote = std::get_if<RemoteDefinition>(&definition.source);
  const auto nodes = [known = beams, node = remote ? remote->node : Term()] {
    return known->handler_nodes(node);
  };
  return make_spec_source(definition, handlers, nodes, host, lists);
}

std::vector<Term> SupervisorState::take_running_diverged() {
  std::vector<Term> running;
  std::erase_if(diverged, [&](const Term& id) {
    const auto child = local->find(id);
    const bool is_running = child && child->state == Supervisor::ChildState::running;
    if (is_running) running.push_back(id);
    return is_running || !child;
  });
  return running;
}

void Supervisors::notify_managers(ProcessContext& from, MemberEvent event) const {
  for (const auto& [name, sup] : by_name) sup->manager_box.notify(from, event);
}

void Supervisors::notify_managers(ProcessContext& from, MemberEvent event,
                                  const ViewScope& scope) const {
  if (!scope) return notify_managers(from, event);
  for (const Term& name : *scope)
    if (SupervisorState* const sup = find(name)) sup->manager_box.notify(from, event);
}

}  // namespace supervisorring
