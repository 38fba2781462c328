// DeliveryPause: the pause of all timers and messages, which lasts until it is ended.
//
// It is a record beside the specs, {'$faults', {'$pause', [], 0}} => {1, paused}, so every member
// has it and no backup does. A member says `deliveries => running | paused` in its hello.
//
// A restore ends the pause only if a restore has begun it, even one that was interrupted. A second
// such record, named {'$pause', restore, 0}, says so.
//
// A restore that founds its cluster also bars all calls, by a third record, {'$pause', founding,
// 0}. A database can have that only once its tables exist, so until the restore ends, its member
// also says `deliveries => founding`.
//
// `ringnode pause` returns when the handlers that were running have ended.
#pragma once

#include <optional>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "cluster/member/peer_topic.h"
#include "placement/owners/child_faults.h"
#include "storage/interface/spec_store.h"

namespace supervisorring {

class DeliveryPause final : public PeerTopic {
 public:
  DeliveryPause(const RingView& ring, const SpecStore& specs, ChildFaults& records,
                const CurrentView& views)
      : ring_(ring), specs_(specs), records_(records), views_(views) {}

  bool is_set() const;
  // This is also true while the member may lack the record.
  bool bars_deliveries(Instant now) const;
  bool bars_calls() const;
  // Call it before the order to found the cluster takes effect.
  void bar_calls(ProcessContext&);
  // Tells whether the bar of this member, if it has set one, would outlast its restart.
  bool is_bar_stored() const { return bar_ == Bar::none || bar_ == Bar::stored; }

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
  void gone(ProcessContext&, const Term& node) override { founders_.erase(node); }
  void tick(ProcessContext&) override;

 private:
  enum class Bar : std::uint8_t { none, wanted, writing, stored };

  void store_bar(ProcessContext&);
  void write(ProcessContext&, const Term& name, const StoreAnswer& then);
  StoreAnswer disowning(StoreAnswer then);

  const RingView& ring_;
  const SpecStore& specs_;
  ChildFaults& records_;
  const CurrentView& views_;
  const Term key_ = atom(kFaultsKey), name_ = tuple(atom("$pause"), Term(), integer(0));
  const Term restore_name_ = tuple(atom("$pause"), atom("restore"), integer(0));
  const Term founding_name_ = tuple(atom("$pause"), atom("founding"), integer(0));
  Bar bar_ = Bar::none;       // It is that of this member's own restore.
  NodeSet founders_;          // These members say that they have such a bar.
  Instant expected_until_{};  // Another member has the record, which is on its way here.
  bool was_set_ = false;
};

}  // namespace supervisorring
