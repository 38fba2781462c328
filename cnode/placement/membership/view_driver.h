// ViewDriver: connects Views (cluster/views/views.h) to the other members, the disk and the
// replicas.
//
// There is one for each node. It runs in the peer process, which calls refresh() when the ring, a
// peer or a supervisor has changed, and check_replicas() after each message.
#pragma once

#include <memory>
#include <optional>

#include "cluster/gossip/membership_config.h"
#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "cluster/member/peer_topic.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "cluster/views/departures.h"
#include "cluster/views/policy_choice.h"
#include "cluster/views/views.h"
#include "otp/node/post_box.h"
#include "placement/legacy/legacy_detector.h"
#include "placement/membership/cluster_claims.h"
#include "placement/membership/view_file.h"
#include "storage/sync_point.h"

namespace supervisorring {

class Draining;
class ElectorateTopic;
class Stores;
class OwnerResolver;
struct Supervisors;
struct SupervisorState;

class ViewDriver final : public PeerTopic, public CurrentView {
 public:
  ViewDriver(const RingView& ring, const MemberSettings& settings, const Peers& peers,
             ElectorateTopic& electorate, PostBox& peer_box, const Supervisors& supervisors)
      : ring_(ring),
        settings_(settings),
        peers_(peers),
        electorate_(electorate),
        peer_box_(peer_box),
        supervisors_(supervisors) {}
  // Call it once, before any other method. The parts are not owned.
  void connect(Stores& stores, Draining& draining, OwnerResolver& resolver) {
    stores_ = &stores;
    draining_ = &draining;
    resolver_ = &resolver;
  }

  // Before the node starts: what its file holds. With `has_disk`, file_written() will be called.
  void set_record(ViewRecord record, DirectoryId directory, bool has_disk) {
    record_ = std::move(record);
    directory_ = directory;
    has_disk_ = has_disk;
    file_.start(record_.lineage, has_disk);
  }

  // ---- asking --------------------------------------------------------------------------------
  const View* view() const override { return core_ ? core_->view() : nullptr; }
  bool is_active() const override {
    return core_ && core_->phase() == Views::Phase::active && !is_yielding();
  }
  ViewNumber promised() const { return core_ ? core_->promised() : ViewNumber::none; }
  // Returns the last view that has concerned the supervisor, or `none` without a view().
  ViewNumber number_for(const Term& supervisor) const {
    return view() ? core_->number_for(supervisor) : ViewNumber::none;
  }
  // Tells whether that view has become active. Later ones, for other supervisors, need not be.
  bool is_active_for(const Term& supervisor) const;
  const Voters& voters() const { return core_ ? core_->voters() : record_.voters; }
  // A ring with PostgreSQL stores no voters, so they follow from its recent members.
  Voters voters_beside_database() const;
  bool has_quorum() const { return !core_ || core_->has_quorum(); }
  const Views* core() const { return core_.get(); }  // null before started()
  bool uses_voters() const { return settings_.uses_voters(); }
  std::size_t cluster_size() const;  // 0: unknown
  NodeSet present() const;           // the members that count towards a quorum
  // It is in a view, but the ring could not do without another voter yet.
  bool awaits_vote() const;
  // This member leaves, and the voters still need it to agree on that.
  bool is_needed_as_voter() const;
  bool leaves_for_good() const;
  // Counts the times at which a view has passed without this member.
  std::uint64_t times_fenced() const { return times_fenced_; }
  // They have a read lease from this member. A change counts from the next refresh() on.
  NodeSet& lease_holders() { return lease_holders_; }
  bool has_older_members() const override { return legacy_.any(); }
  // Tells the runs of a member's program apart. It is [] unless that member is connected.
  Term incarnation_of(const Term& node) const;
  bool knows_views(const Term& node) const override { return incarnations_.contains(node); }
  // The member is up and stays out of the views: until it has fetched the replicated maps, or
  // because it uses another store or policy, or belongs to another cluster.
  bool stays_out(const Term& node) const { return is_copying(node) || is_apart(node); }

  // This member lacks data that it needs before it may hold children.
  bool is_catching_up() const;
  // Returns the member that serves the supervisor's requests while this one copies, or [].
  Term proxy(const SupervisorState&) const;

  // ---- disks (disk_watch.h, disk_witness.h) ---------------------------------------------------
  const ViewFile& file() const { return file_; }
  // All that this member had when it became active is on its disk.
  bool has_synced() const { return is_active() && !unsynced_; }
  // The store had so many changes when this member first became active.
  std::int64_t changes_at_activation() const { return changes_at_activation_; }
  // What is noted here counts from the next refresh() on.
  views::Disks& disks() { return disks_; }
  const views::Disks& disks() const { return disks_; }
  // Any process may call it. `content` is as for ViewFile::written().
  void file_written(ProcessContext&, const std::optional<Bytes>& content);
  // This member's disk is an old copy, as `witness` shows. It does nothing once there is a view.
  void distrust_disk(const std::string& witness) { witness_of_old_disk_ = witness; }

  // ---- other clusters (cluster_claims.h) ------------------------------------------------------
  const ClusterClaims& claims() const { return claims_; }
  ClusterClaim claim() const { return claims_.claim(); }
  Kinship kinship_of(const Term& node) const override;
  const NodeSet& foreign() const { return claims_.foreign(); }
  bool is_yielding() const { return claims_.is_yielding(); }
  // Tells whether a member of ours that uses another store is connected, whether it is up or not.
  bool knows_other_store() const;
  // Returns the members of other clusters that will not merge with this one.
  NodeSet unrelated() const { return claims_.unrelated(); }
  bool stays_apart(const Term& node) const {
    return foreign().contains(node) && !claims_.may_merge_with(node);
  }
  ClusterId cluster_of(const Term& node) const { return claims_.cluster_of(node); }
  // This member is new, and joins neither of two clusters that stay apart.
  bool is_undecided() const { return claims_.is_undecided(); }
  // This member has met a cluster that supersedes its own, and serves no more.
  bool is_superseded() const { return core_ && core_->is_superseded(); }
  // It has to hear each hello before this driver does.
  PeerTopic& claims_topic() { return claims_; }
  ServiceAge& service_age() { return claims_.service_age(); }
  SignsOfLife signs_of_life() { return {voters(), removed_members(), service_age().since()}; }
  // Gossip has come from the node.
  Sharing sharing_with(const Term& node);
  // These are for ClusterMerge.
  bool is_empty() const;
  bool holds_children() const;
  // Ends the program, whose next start sets the data aside. REQUIRES: is_superseded()
  void restart_empty(ProcessContext&);
  void set_yielding(ProcessContext&, bool yields);
  void become_learner_of(ProcessContext&, ClusterId);

  // ---- the policy (policy_agreement.h) --------------------------------------------------------
  struct PolicyChange {
    bool has_own_states = false;  // They are from a time alone, and must not pass for a ring's.
    NodeSet founders = {};        // These members have run without voters, and now get some.
  };
  // The views follow at the next refresh().
  void policy_changed(ProcessContext&, PolicyChange);
  LegacyMembers legacy_members() const;
  const Departures& departures() const { return departures_; }

  // ---- from any process of the node ----------------------------------------------------------
  void renew(ProcessContext&) override;
  // Asks for a view that is newer than promised() and concerns the supervisor.
  void renew(ProcessContext&, const Term& supervisor);
  std::optional<Error> remove_by_force(ProcessContext&, const Term& node);
  void bootstrap(ProcessContext&);
  // The cluster is to merge with no other from now on.
  void keep_apart(ProcessContext&);
  void say_goodbye(ProcessContext&);

  // ---- from the peer process -----------------------------------------------------------------
  void started(ProcessContext&);
  void refresh(ProcessContext&);
  void check_replicas(ProcessContext&) override;
  bool handle_tick(ProcessContext&, const Term& message);  // false: it is another message

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext&, const Term& node) override {
    incarnations_.erase(node);
    copying_.erase(node);
    claims_.forget(node);
  }
  void tick(ProcessContext&) override;

 private:
  views::Surroundings surroundings(const ProcessContext&);
  std::optional<RingWeight> weight_of(SupervisorState&) const;
  bool has_promised() const;
  bool has_to_hand_off() const;
  bool takes_part() const;
  bool is_new() const;
  bool is_outside() const;
  void check_synced(ProcessContext&);
  void disown_old_disk(ProcessContext&);
  bool is_copying(const Term& node) const { return copying_.contains(node); }
  void check_stores(ProcessContext&);
  bool awaits_maps() const;
  void announce_copying(ProcessContext&);
  void tell_copying(ProcessContext&, const Term& node) const;
  void perform_effects(ProcessContext&);
  void perform(ProcessContext&);
  void installed(ProcessContext&, const views::Installed&);
  void tell_everybody(ProcessContext&);
  void fence(ProcessContext&);
  void remove(ProcessContext&, const Term& node);
  Term serving_behind_broken_link() const;  // Returns [] if there is no such member.
  void forget_kept_view();

  bool is_apart(const Term& node) const {
    return apart_.contains(node) || foreign().contains(node) || has_other_policy(node);
  }
  bool has_other_policy(const Term& node) const;
  std::int64_t new_ring(const ProcessContext&) const;
  void stop_if_superseded(ProcessContext&);

  Majority majority() const;
  Majority majority_beside_older_members() const;
  void announce_majority(ProcessContext&);
  void refresh_departures(Instant now);
  NodeSet removed_members() const;

  const RingView& ring_;
  const MemberSettings& settings_;
  const Peers& peers_;
  ElectorateTopic& electorate_;
  PostBox& peer_box_;
  const Supervisors& supervisors_;
  Stores* stores_ = nullptr;
  Draining* draining_ = nullptr;
  OwnerResolver* resolver_ = nullptr;
  ViewRecord record_;
  DirectoryId directory_ = DirectoryId::unknown;
  ViewFile file_;
  views::Disks disks_;
  std::string witness_of_old_disk_;
  std::unique_ptr<Views> core_;  // from started() on
  Term incarnation_;
  LegacyDetector::Incarnations incarnations_;
  NodeSet copying_;  // this member among them, if it has said so
  NodeSet lease_holders_;
  NodeSet apart_;  // the up members with another store or release
  LegacyDetector legacy_{ring_, peers_};
  ClusterClaims claims_{ring_, settings_, legacy_};
  Departures departures_;
  NodeSet founders_;  // of the last PolicyChange, until there are voters
  std::optional<Majority> told_majority_;
  bool has_disk_ = false;
  bool awaited_maps_ = false;
  bool began_without_data_ = false;
  // What this member had when it became active, until that is on its disk.
  std::optional<SyncPoint> unsynced_;
  // The views since the last active one have concerned these supervisors.
  ViewScope inactive_ = kAllSupervisors;
  std::uint64_t times_fenced_ = 0;
  std::int64_t changes_at_activation_ = 0;
  bool tick_is_due_ = false;
};

}  // namespace supervisorring
