// ManagerProcess: the process `<Sup>.ChildManager`. Drives a ChildManager
// (placement/manager/child_manager.h), which decides what runs on this member.
//
// GlobalSup starts it. It answers what the original's child manager answers: the call {get_node,
// Id}, and the casts onnode, get_handler and sync_children. The calls {whereis, Id} and
// {locate, Id} are new.
#pragma once

#include <memory>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "cluster/member/requests.h"
#include "cluster/member/settings.h"
#include "otp/node/process.h"
#include "otp/util/shared_function.h"
#include "placement/legacy/exec_forwarder.h"
#include "placement/legacy/legacy_closures.h"
#include "placement/legacy/older_members.h"
#include "placement/manager/move_rate.h"
#include "placement/membership/cluster_merge.h"
#include "placement/membership/connected_nodes.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/bypassed_owners.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/draining.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/router.h"
#include "storage/interface/dropped_states.h"
#include "storage/interface/spec_store.h"
#include "storage/interface/store.h"
#include "supervision/supervisor/local_sup.h"
#include "supervisorring/worker.h"
#include "worker/child/native_process.h"

namespace supervisorring {

inline constexpr Duration kHandlerInterval = std::chrono::seconds(10);
// Beside a BEAM, start_link returns when the first children run, or after so long.
inline constexpr Duration kFirstSyncTimeout = std::chrono::seconds(5);

class ManagerProcess : public Process {
 public:
  struct Parts {
    const RingView& ring;
    const MemberSettings& settings;
    const Peers& peers;
    ViewDriver& views;
    OwnerResolver& resolver;
    Draining& draining;
    ConnectedNodes& connected;
    ChildFaults& faults;
    Store& store;
    SpecStore& children;
    DroppedStates& dropped;
    const WorkerRegistry& workers;
    MoveRate& move_rate;
    const NativeRuntime& native;
    ClusterMerge& merge;
    BypassedOwners& bypassed;
    // All supervisors that start on a member without a view wait for one until then.
    std::optional<Instant>& view_awaited_until;
  };
  ManagerProcess(const Parts& parts, std::shared_ptr<SupervisorState> sup)
      : parts_(parts), sup_(std::move(sup)) {}

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;
  void ended(ProcessContext&, const Term& reason) override;
  Term state_for_sys() const override;  // as that of a legacy child manager

 private:
  void handle_call(ProcessContext&, const Term& from, const Term& request);
  void handle_cast(ProcessContext&, const Term& request);
  void handle_lookup(ProcessContext&, const Term& from, const Router::Routed&);
  // Carries the request out if this member owns the child, else passes it on to the owner. If the
  // same request comes back under the same ring, members disagree about the owner.
  void handle_onnode(ProcessContext&, const Term& request);
  void send_onnode(ProcessContext&, const Term& request, const Term& node, ExecForwarder::Basis);
  void handle_get_handler(ProcessContext&, const Term& id, const Term& from);
  bool keeps_children() const;
  bool ring_is_new() const;
  void handle_ring(ProcessContext&);
  void follow_views(ProcessContext&);
  void take_ring(ProcessContext&);
  void activate_view(ProcessContext&);
  std::shared_ptr<const Ring> owners() const;
  void refresh_peers(ProcessContext&);
  void handle_list_change(ProcessContext&, const Term& id, const Term& spec);
  void handle_new_definition(ProcessContext&, std::span<const Term> ids);
  void take_all_children(Instant now);
  // A call of read_list() has to follow.
  void expire_list(Instant now);
  void read_list(ProcessContext&);
  void take_up_list(Instant now);
  void perform(ProcessContext&);
  void perform_one(ProcessContext&, MgrEffect&);
  void queue_step(ProcessContext&, const handoff::Send&);
  void flush(ProcessContext&);
  void start_failed(ProcessContext&, const MgrFailing&);
  void pinned(const MgrPinned&);
  void start(ProcessContext&, std::vector<MgrStart>);
  void stop(ProcessContext&, const Term& id);
  void in_local(ProcessContext&, SharedFunction<void(LocalSup&, ProcessContext&)>);
  void set_timer(ProcessContext&);
  void tell_up(ProcessContext&);

  const Parts parts_;
  std::shared_ptr<SupervisorState> sup_;
  // The ring of all up members, and of those that own the children (owner_resolver.h).
  std::shared_ptr<const Ring> last_ring_, last_owners_;
  HashFormat last_format_ = HashFormat::minor_version_1;
  bool is_routing_due_ = false;
  bool last_settled_ = false, last_leaving_ = false, last_minority_ = false;
  ExecForwarder forwarder_{
      name_of_child_manager(sup_->name),
      [this](ProcessContext& context, const Term& request) { handle_onnode(context, request); }};
  LegacyClosures closures_{
      sup_->name,
      [this](ProcessContext& context, const Term& request) { handle_onnode(context, request); },
      parts_.settings.host->kind() == MemberKind::beam};
  std::optional<Instant> timer_at_;

  OlderMembers older_{parts_.peers, sup_->name, *sup_->beams, sup_->manager, sup_->manager_box};
  // This manager's declarations begin with the first view that was promised after it started.
  ViewNumber promised_before_ = ViewNumber::none;
  ViewNumber followed_ = ViewNumber::none, activated_ = ViewNumber::none;
  bool inferring_ = false;
  // What is batched until flush().
  OrderedTable<Term, std::vector<Term>> steps_;  // by member
  std::vector<handoff::Command> commands_;
};

}  // namespace supervisorring
