// Peers: what this member knows of the nodes that it is connected to. The peer process writes it.
#pragma once

#include <optional>
#include <unordered_map>
#include "cluster/gossip/partition.h"
#include "cluster/gossip/ring_view.h"
#include "cluster/member/peer_kind.h"
#include "cluster/member/peer_messages.h"
#include "cluster/member/release.h"
#include "cluster/views/promise.h"
#include "otp/util/ordered_table.h"
#include "supervisorring/time.h"

namespace supervisorring {

// What is known of a connected node.
struct PeerInfo {
  std::optional<PeerHello> hello;
  Instant since{};  // of the connection
  // It has no supervisorring_peer, or has not said hello for too long.
  bool legacy = false;
  Term monitor;                      // of its supervisorring_peer
  bool has_no_such_process = false;  // the monitor says so
  bool leaving = false;              // it hands its children over
  bool has_failed = false;           // It does so after a fault, and not on request.
  Term key;                          // that it was told, see PeerHello
  Term store = {};                   // as Database::name() gives it, or [] for the embedded store
  ReleaseNumber release = kThisRelease;
  bool is_heard = false;  // A message has come since LinkWatch last looked.
  std::optional<PartitionPolicy> partitions_setting = {};

  // REQUIRES: `hello` is set.
  PartitionPolicy policy() const {
    return read_policy(hello->partitions).value_or(PartitionPolicy::keep_all);
  }
  // Such a member shares only the gossip with this one.
  bool is_outdated() const { return release < kOldestPeer; }
  bool is_beam() const { return hello && hello->kind.is_atom("beam"); }
  // REQUIRES: `hello` or `legacy` is set.
  PeerKind kind_for(const Term& supervisor) const {
    if (!hello) return PeerKind::legacy;
    if (!hello->runs(supervisor)) return PeerKind::lacks_it;
    return is_beam() ? PeerKind::by_hand : PeerKind::runs_it;
  }
};

struct Peers {
  const RingView& ring;
  OrderedTable<Term, PeerInfo> connected = {};
  // These members have said that they leave, and are not connected any more.
  std::unordered_map<Term, Stopping> left = {};

  auto* find(this auto& peers, const Term& node) {
    const auto it = peers.connected.find(node);
    return it == peers.connected.end() ? nullptr : &it->second;
  }
  // In order: it said that it leaves, and is not up since.
  bool has_left(const Term& node) const {
    const PeerInfo* const known = find(node);
    return !ring.is_up(node) && (known ? known->leaving : left.contains(node));
  }
  // It has said that it leaves, on request.
  bool stops_gracefully(const Term& node) const {
    if (const PeerInfo* const known = find(node)) return known->leaving && !known->has_failed;
    const auto gone = left.find(node);
    return gone != left.end() && gone->second == Stopping::gracefully;
  }
  // It runs this program, as this node does, as it has said, or as its place in the view shows.
  bool is_ours(const Term& node, const View* view) const {
    const PeerInfo* const there = find(node);
    return node == ring.self() || (there && there->hello) || (view && view->find(node));
  }
};

}  // namespace supervisorring
