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

  std::vector<Term> supervisors() const override;
  const Supervisor* table_of(const Term& supervisor) const override;
  bool is_static(const ChildKey&) const override;
  bool is_on_demand(const ChildKey&) const override;
  bool is_unlisted(const ChildKey&) const override;

  std::optional<StoreError> store_refusal(const ChildKey&, Role) const override;
  Store::Answer excusing(const ChildKey&, Role, Store::Answer then) override;
  bool moves(const ChildKey&) const override;
  bool is_routed_elsewhere(const ChildKey&, Instant now) const override;
  void diverged(const ChildKey&) override;
  void review(ProcessContext&, const ChildKey&) override;
  void claim_lost(ProcessContext&, const ChildKey&) override;

 private:
  const RingView& ring_;
  const Supervisors& supervisors_;
};

}  // namespace supervisorring
