// PeerProcess: the process `supervisorring_peer`. It finds out which connected nodes are members of
// ours, which run this program, and what they supervise.
//
// It says hello to each node that connects, and to all when the supervisors here change. A node
// that says no hello for kHelloTimeout is a legacy member, until it says one: it runs the Elixir
// libraries. Messages about children go to the child manager of their supervisor. Grammar:
// cluster/member/peer_messages.h.
//
// A member of a release before kOldestPeer (cluster/member/release.h) is outdated. Only its hello
// and its gossip are read, and each side sees the other without supervisors, so that neither hands
// it a child.
#pragma once

#include <deque>
#include <memory>
#include <utility>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peer_topic.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/post_box.h"
#include "otp/node/process.h"
#include "placement/membership/connected_nodes.h"
#include "placement/membership/policy_agreement.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/draining.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "placement/owners/weights.h"
#include "placement/watches/read_lease.h"
#include "storage/stores.h"
#include "supervision/member/process_factory.h"
#include "worker/child/native_process.h"

namespace supervisorring {

inline constexpr Duration kNudgeAfter = std::chrono::seconds(3);  // of the last change of the ring
// Once more after that, for legacy child managers that hung in a call.
inline constexpr Duration kNudgeAgain = std::chrono::seconds(30);
inline constexpr Duration kHelloTimeout = std::chrono::seconds(1);
inline constexpr std::size_t kMaxPeers = 100'000;
// Asks of members that are not up here yet. The oldest one goes first: members repeat them.
inline constexpr std::size_t kMaxEarlyAsks = 256;

class PeerProcess : public Process {
 public:
  struct Parts {
    const RingView& ring;
    const MemberSettings& settings;
    Peers& peers;
    const Supervisors& supervisors;
    ViewDriver& views;
    PolicyAgreement& policy;
    OwnerResolver& resolver;
    Draining& draining;
    Weights& weights;
    ConnectedNodes& connected;
    Stores& stores;
    NativeRuntime& native;
    PostBox& peer_box;
    const std::vector<PeerTopic*>& topics;
    ReadLease& read_lease;
    ProcessFactory& processes;
  };
  explicit PeerProcess(const Parts& parts) : parts_(parts) {}

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;
  void ended(ProcessContext&, const Term&) override { parts_.peer_box.close(); }

 private:
  void handle_nodeup(ProcessContext&, const Term& node);
  void handle_down(ProcessContext&, const Term& monitor, const Term& reason);
  void handle_nodedown(ProcessContext&, const Term& node);
  void handle_peer_message(ProcessContext&, const Term& message);
  void handle_hello(ProcessContext&, const Term& node, const PeerHello&);
  void tell_topics(ProcessContext&, const Term& node, const Term& entries);
  void handle_leaving(ProcessContext&, const Term& node, const PeerLeaving&);
  void handle_other(ProcessContext&, const Term& node, const Term& body);
  void handle_handoffs(ProcessContext&, const Term& node, const Term& supervisor,
                       const Term& steps);
  void handle_ring(ProcessContext&);
  void handle_announce(ProcessContext&);
  void announce_supervisor(ProcessContext&, const Term& name);
  void handle_runs(ProcessContext&, const Term& node, const PeerRuns&);
  void handle_may_join(ProcessContext&, const Term& from, const Term& members);
  void handle_added(ProcessContext&, const Term& from, const Term& supervisor);
  void tick(ProcessContext&);
  void refresh_all(ProcessContext&);
  void became_legacy(ProcessContext&, const Term& node);
  // After a change of the ring, a legacy member may have been given a child by a member that did
  // not know of the change. It would keep that child beside the owner's copy, so it is told to look
  // again.
  void nudge_legacy(ProcessContext&);
  void nudge_if_needed(ProcessContext&, const Term& node, const std::shared_ptr<SupervisorState>&);
  void tell_of_partitions(ProcessContext&);
  void send_hello(ProcessContext&, const Term& node, bool answer);
  void tell_leaving(ProcessContext&, const Term& node, const PeerInfo&);
  // An ask of a member that is not up here waits until it is. Before that, this ring could still
  // place the child here after the answer `not here`.
  void handle_ask(ProcessContext&, const Term& node, const PeerAsk&);
  void pass_on(ProcessContext&, const Term& node, const Term& supervisor, const PeerBody&);
  void tell_managers(ProcessContext&, const Term& node);
  void tell_gate(const Term& node);

  const Parts parts_;
  std::shared_ptr<const Ring> last_ring_;
  HashFormat last_format_ = HashFormat::minor_version_1;
  bool told_leaving_ = false;
  std::optional<Instant> nudge_at_;
  bool nudged_ = false, nudge_again_ = false;
  // At the last tick each up member was connected, and each connected node known. Nothing that
  // could change this has come since.
  bool all_known_ = false;
  std::string told_of_partitions_;  // who disagrees, or guarantees nothing
  std::deque<std::pair<Term, PeerAsk>> early_asks_;
};

}  // namespace supervisorring
