// ViewDriver: connects Views and ClusterIdentity (cluster/views/) to the other members, the disk
// and the replicas.
//
// There is one for each node. It runs in the peer process, which calls refresh() when the ring, a
// peer or a supervisor has changed, and check_replicas() after each message.
#pragma once

#include <optional>

#include "cluster/member/current_view.h"
#include "otp/node/post_box.h"
#include "otp/util/shared_function.h"
#include "placement/membership/data_wait.h"
#include "placement/membership/majorities.h"
#include "placement/membership/view_file.h"
#include "storage/sync_point.h"

namespace supervisorring {

class Draining;

// What the views have to do with this member's disk.
struct ViewDisk {
  ViewFile file;
  views::Disks watched;  // DiskWatch fills it in, and that counts from the next refresh() on.
  // What the member had when it became active, until that is on its disk.
  std::optional<SyncPoint> unsynced;
  // The store had so many changes when the member first became active.
  std::int64_t changes_at_activation = 0;
};

class ViewDriver final : public PeerTopic, public CurrentView {
 public:
  ViewDriver(const MemberSettings& settings, const Peers& peers, ClusterIdentity& identity,
             ElectorateTopic& electorate, PostBox& peer_box, const Supervisors& supervisors)
      : ring_(peers.ring),
        settings_(settings),
        peers_(peers),
        identity_(identity),
        electorate_(electorate),
        peer_box_(peer_box),
        supervisors_(supervisors) {}
  // Call it once, before any other method. The parts are not owned.
  void connect(Stores&, Draining&, OwnerResolver&);
  // It tells whether a restore bars all calls (api/data/delivery_pause.h).
  void set_restore_bar(SharedFunction<bool()> is_set) { is_restoring_ = std::move(is_set); }

  // ---- its parts -------------------------------------------------------------------------------
  const Views& core() const { return core_; }
  const ClusterIdentity& identity() const override { return identity_; }
  // The claims have to hear each hello before this driver does.
  auto& claims(this auto& driver) { return driver.claims_; }
  const ViewPeers& peers() const { return view_peers_; }
  auto& majorities(this auto& driver) { return driver.majorities_; }
  auto& disk(this auto& driver) { return driver.disk_; }
  // They have a read lease from this member. A change counts from the next refresh() on.
  NodeSet& lease_holders() { return lease_holders_; }

  // ---- asking --------------------------------------------------------------------------------
  const View* view() const override { return core_.view(); }
  bool is_active() const override {
    return core_.phase() == Views::Phase::active && !identity_.gives_way();
  }
  // Tells whether the last view that has concerned the supervisor has become active.
  bool is_active_for(const Term& supervisor) const;
  // This member lacks data that it needs before it may hold children.
  bool is_catching_up() const { return data_.is_catching_up(); }
  // Counts the times at which a view has passed without this member.
  std::uint64_t times_fenced() const { return times_fenced_; }
  bool has_older_members() const override { return view_peers_.has_legacy(); }
  bool knows_views(const Term& node) const override { return view_peers_.knows_views(node); }
  Kinship kinship_of(const Term& node) const override { return view_peers_.kinship_of(node); }

  // ---- from any process of the node ----------------------------------------------------------
  void renew(ProcessContext&) override;
  // Asks for a view that is newer than the last promise and concerns the supervisor.
  void renew(ProcessContext&, const Term& supervisor);
  void want_to_save(ProcessContext&) override;
  // An operator's order. Returns false if the member belongs to a cluster already.
  Result<bool> bootstrap(ProcessContext&);
  std::optional<Error> remove_by_force(ProcessContext&, const Term& node);
  void say_goodbye(ProcessContext&);
  // `content` is as for ViewFile::written().
  void file_written(ProcessContext&, const std::optional<Bytes>& content);
  // Tells the identity what the stores and the supervisors have by now.
  void observe_situation();

  // ---- from the peer process -----------------------------------------------------------------
  void started(ProcessContext&);
  void refresh(ProcessContext&);
  // Has the owners and the child managers follow a change of the view.
  void tell_everybody(ProcessContext&);
  void check_replicas(ProcessContext&) override;
  bool handle_tick(ProcessContext&, const Term& message);  // false: it is another message

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext&, const Term& node) override;
  void tick(ProcessContext&) override;

 private:
  views::Surroundings surroundings(const ProcessContext&) const;
  bool has_to_hand_off() const;
  bool takes_part() const;
  void follow_identity(ProcessContext&);
  void perform_effects(ProcessContext&);
  void perform(ProcessContext&);
  void installed(ProcessContext&, const views::Installed&);
  void fence(ProcessContext&);

  const RingView& ring_;
  const MemberSettings& settings_;
  const Peers& peers_;
  ClusterIdentity& identity_;
  ElectorateTopic& electorate_;
  PostBox& peer_box_;
  const Supervisors& supervisors_;
  Stores* stores_ = nullptr;
  Draining* draining_ = nullptr;
  OwnerResolver* resolver_ = nullptr;
  SharedFunction<bool()> is_restoring_ = [] { return false; };

  Views core_{ring_.self(), identity_};
  ClusterClaims claims_{settings_, peers_, identity_};
  ViewPeers view_peers_{peers_, identity_, claims_, core_};
  DataWait data_{settings_, supervisors_, identity_, core_, view_peers_};
  Majorities majorities_{{settings_, peers_, electorate_, identity_, claims_, view_peers_, core_}};
  ViewDisk disk_;

  NodeSet lease_holders_;
  // The views since the last active one have concerned these supervisors.
  ViewScope inactive_ = kAllSupervisors;
  std::uint64_t times_fenced_ = 0;
  bool tick_is_due_ = false;
};

}  // namespace supervisorring
