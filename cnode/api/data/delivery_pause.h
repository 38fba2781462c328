// DeliveryPause: the operator's pause of all timers and messages, which lasts until it is ended.
//
// It is a record beside the specs, {'$faults', {'$pause', [], 0}} => {1, paused}, so every member
// has it and no backup does. A member that honours it says `deliveries => running | paused` in its
// hello.
#pragma once

#include <optional>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peer_topic.h"
#include "cluster/views/view.h"
#include "placement/owners/child_faults.h"
#include "storage/interface/spec_store.h"

namespace supervisorring {

class DeliveryPause final : public PeerTopic {
 public:
  DeliveryPause(const RingView& ring, const SpecStore& specs, ChildFaults& records)
      : ring_(ring), specs_(specs), records_(records) {}

  bool is_set() const;
  // This is also true while the member may lack the record.
  bool bars_deliveries(Instant now) const;
  // Returns an error that names a member of release 0.5, if one is up.
  std::optional<StoreResult> refusal_for_older_member() const;

  void set(ProcessContext&, const StoreAnswer& then);
  void clear(ProcessContext&, const StoreAnswer& then);

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  void gone(ProcessContext&, const Term& node) override { older_.erase(node); }
  void tick(ProcessContext&) override;

 private:
  const RingView& ring_;
  const SpecStore& specs_;
  ChildFaults& records_;
  const Term key_ = atom(kFaultsKey), name_ = tuple(atom("$pause"), Term(), integer(0));
  NodeSet older_;
  Instant expected_until_{};  // Another member has the record, which is on its way here.
  bool was_set_ = false;
};

}  // namespace supervisorring
