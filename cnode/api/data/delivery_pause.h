// DeliveryPause: the pause of all timers and messages, which lasts until it is ended.
//
// It is a record beside the specs, {'$faults', {'$pause', [], 0}} => {1, paused}, so every member
// has it and no backup does. A member says `deliveries => running | paused` in its hello.
//
// A restore ends the pause only if a restore has begun it, even one that was interrupted. A second
// such record, named {'$pause', restore, 0}, says so.
//
// `ringnode pause` returns when the handlers that were running have ended.
#pragma once

#include <optional>

#include "cluster/member/current_view.h"
#include "cluster/member/peer_topic.h"
#include "placement/owners/child_faults.h"
#include "storage/interface/spec_store.h"

namespace supervisorring {

class DeliveryPause final : public PeerTopic {
 public:
  DeliveryPause(const SpecStore& specs, ChildFaults& records, const CurrentView& views)
      : specs_(specs), records_(records), views_(views) {}

  bool is_set() const;
  // This is also true while the member may lack the record.
  bool bars_deliveries(Instant now) const;

  // These are for an operator, who also takes over the pause of a restore.
  void set(ProcessContext&, const StoreAnswer& then);
  void clear(ProcessContext&, const StoreAnswer& then);
  void begin_restore(ProcessContext&, const StoreAnswer& then);
  void end_restore(ProcessContext&, const StoreAnswer& then);
  bool is_of_restore() const { return is_set() && specs_.keeps(key_, restore_name_); }
  // Bars deliveries until then, unless the record arrives sooner.
  void expect_until(Instant until) { expected_until_ = is_set() ? Instant{} : until; }

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  void tick(ProcessContext&) override;

 private:
  void write(ProcessContext&, const Term& name, const StoreAnswer& then);
  StoreAnswer disowning(StoreAnswer then);

  const SpecStore& specs_;
  ChildFaults& records_;
  const CurrentView& views_;
  const Term key_ = atom(kFaultsKey), name_ = tuple(atom("$pause"), Term(), integer(0));
  const Term restore_name_ = tuple(atom("$pause"), atom("restore"), integer(0));
  Instant expected_until_{};  // Another member has the record, which is on its way here.
  bool was_set_ = false;
};

}  // namespace supervisorring
