// LocalChildren: answers the stores' questions about children from the state of their supervisors.
#pragma once

#include "cluster/gossip/ring_view.h"
#include "placement/owners/supervisors.h"
#include "storage/interface/upcalls.h"

namespace supervisorring {

class LocalChildren final : public ChildTables, public ChildHolders {
 public:
  LocalChildren(const RingView& ring, const Supervisors& supervisors)
      : ring_(ring), supervisors_(supervisors) {}

  std::vector<Term> supervisors() const override {
    std::vector<Term> found;
    for (const auto& [name, sup] : supervisors_) found.push_back(sup->name);
    return found;
  }

  const Supervisor* table_of(const Term& supervisor) const override {
    const SupervisorState* const sup = supervisors_.find(supervisor);
    return sup ? sup->local.get() : nullptr;
  }

  bool is_static(const ChildKey& child) const override {
    const SupervisorState* const sup = supervisors_.find(child.supervisor);
    return sup && sup->is_static(child.id);
  }

  bool is_on_demand(const ChildKey& child) const override {
    const SupervisorState* const sup = supervisors_.find(child.supervisor);
    return sup && sup->flags.on_demand;
  }

  bool is_unlisted(const ChildKey& child) const override {
    const SupervisorState* const sup = supervisors_.find(child.supervisor);
    return sup && sup->is_unlisted(child.id);
  }

  std::optional<StoreError> store_refusal(const ChildKey& child, Role role) const override {
    if (ring_.minority()) return StoreError::no_quorum;
    const SupervisorState* const sup = supervisors_.find(child.supervisor);
    const bool deposed =
        role == Role::holder && sup && sup->manager && sup->manager->endings().is_deposed(child.id);
    if (deposed || role == Role::retired) return StoreError::superseded;
    return std::nullopt;
  }

  Store::Answer excusing(const ChildKey& child, Role role, Store::Answer then) override {
    if (role != Role::holder) return then;
    return
        [this, child, then = std::move(then)](ProcessContext& context, const StoreResult& result) {
          const bool refused = result.is_temporary();
          const SupervisorState* const sup = supervisors_.find(child.supervisor);
          if (sup && sup->local) sup->local->set_excused(child.id, refused);
          if (sup && sup->manager && refused) sup->manager->starts().store_refused(child.id);
          then(context, result);
        };
  }

  bool moves(const ChildKey& child) const override {
    const SupervisorState* const sup = supervisors_.find(child.supervisor);
    return sup && sup->manager && sup->manager->handoffs().open().contains(child.id);
  }

  bool is_routed_elsewhere(const ChildKey& child, Instant now) const override {
    const SupervisorState* const sup = supervisors_.find(child.supervisor);
    return sup->manager &&
           sup->manager->routes().route(child.id, Need::entry, now).kind == Route::Kind::there;
  }

  void diverged(const ChildKey& child) override {
    SupervisorState* const sup = supervisors_.find(child.supervisor);
    if (sup) sup->diverged.push_back(child.id);
  }

  void review(ProcessContext& context, const ChildKey& child) override {
    SupervisorState* const sup = supervisors_.find(child.supervisor);
    if (!sup) return;
    sup->manager_box.put(context, [sup, id = child.id](ProcessContext& in) {
      sup->manager->review(id, in.time().now);
    });
  }

  void claim_lost(ProcessContext& context, const ChildKey& child) override {
    SupervisorState* const sup = supervisors_.find(child.supervisor);
    if (!sup) return;
    sup->manager_box.put(context, [sup, id = child.id](ProcessContext& in) {
      sup->manager->claim_lost(id, in.time().now);
    });
  }

 private:
  const RingView& ring_;
  const Supervisors& supervisors_;
};

}  // namespace supervisorring
