// ViewPeers: which of the other members can be in a view with this one.
//
// A member stays out while it copies the store. It is apart for as long as it has another store,
// release, policy or cluster. A legacy member knows no views, and suspends them for all.
//
// ViewDriver owns it. It runs in the peer process.
#pragma once

#include "cluster/views/views.h"
#include "placement/legacy/legacy_detector.h"
#include "placement/membership/cluster_claims.h"

namespace supervisorring {

class Stores;
struct SupervisorState;

class ViewPeers {
 public:
  ViewPeers(const Peers& peers, const ClusterIdentity& identity, const ClusterClaims& claims,
            const Views& views)
      : ring_(peers.ring), peers_(peers), identity_(identity), claims_(claims), views_(views) {}

  // Call it once, before any other method. The stores are not owned.
  void connect(const Stores& stores) { stores_ = &stores; }
  void started(std::int64_t incarnation) { incarnation_ = integer(incarnation); }
  // `incarnation` is the entry of its hello, or null. Returns true for a new run of its program.
  bool on_hello(const Term& node, const Term* incarnation);
  void forget(const Term& node);
  void set_copying(const Term& node, bool copies);
  // Returns true if has_legacy() has changed.
  bool refresh(ProcessContext&);
  void prune() { legacy_.prune(incarnations_); }

  // Tells the runs of a member's program apart. It is [] unless that member is connected.
  Term incarnation_of(const Term& node) const;
  bool knows_views(const Term& node) const { return incarnations_.contains(node); }
  auto nodes() const { return std::views::keys(incarnations_); }
  // Returns the id of a ring that this member would found at that time since 1970.
  std::int64_t new_ring(std::chrono::microseconds wall) const;

  bool has_legacy() const { return legacy_.any(); }
  bool is_copying(const Term& node) const { return copying_.contains(node); }
  bool is_apart(const Term& node) const;
  bool stays_out(const Term& node) const { return is_copying(node) || is_apart(node); }
  Kinship kinship_of(const Term& node) const;
  // Tells whether a member of ours that uses another store is connected, whether it is up or not.
  bool knows_other_store() const;
  // Returns the member that serves the supervisor's requests while this one copies, or [].
  Term proxy(const SupervisorState&) const;

 private:
  void check_stores(ProcessContext&);
  bool has_other_policy(const Term& node) const;

  const RingView& ring_;
  const Peers& peers_;
  const ClusterIdentity& identity_;
  const ClusterClaims& claims_;
  const Views& views_;
  const Stores* stores_ = nullptr;

  Term incarnation_;
  LegacyDetector::Incarnations incarnations_;
  LegacyDetector legacy_{ring_, peers_};
  NodeSet copying_;       // This member is among them if it has said so.
  NodeSet other_stores_;  // These members are up, and have another store or release.
};

}  // namespace supervisorring
