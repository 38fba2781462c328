// Majorities: counts the members that are present, and keeps the gossip in step with the voters.
//
// It tells the gossip whether this member's side may go on, and which names to forget or remove.
// ViewDriver owns it. It runs in the peer process.
#pragma once

#include "cluster/views/departures.h"
#include "placement/membership/electorate_topic.h"
#include "placement/membership/view_peers.h"

namespace supervisorring {

class OwnerResolver;

class Majorities {
 public:
  struct Parts {
    const MemberSettings& settings;
    const Peers& peers;
    const ElectorateTopic& electorate;
    const ClusterIdentity& identity;
    const ClusterClaims& claims;
    const ViewPeers& view_peers;
    const Views& views;
  };
  explicit Majorities(Parts parts) : ring_(parts.peers.ring), parts_(parts) {}

  // Returns the members that count towards a quorum.
  NodeSet present() const;
  // False: this member and those that it can count on are too few to form a view.
  bool has_quorum() const;
  // Tells whether the side of this member may run children.
  Majority majority() const;
  // A ring with PostgreSQL stores no voters, so they follow from its recent members.
  Voters voters_beside_database() const;
  // Returns 0 if nobody has set it.
  std::size_t cluster_size() const;
  const Departures& departures() const { return departures_; }

  // This member is in a view, but the ring could not do without another voter yet.
  bool awaits_vote() const;
  // This member leaves, and the voters still need it to agree on that.
  bool is_needed_as_voter() const;
  bool leaves_for_good() const;
  Stopping stopping() const;

  // Returns true if overdue_marks() has changed.
  bool age_marks(Instant now);
  const VoterMarks& overdue_marks() const { return overdue_marks_; }

  void observe_departures(Instant now);
  // Tells the gossip if this member's side has won or lost the majority.
  void announce(ProcessContext&);
  // REQUIRES: this member's view is active.
  void forget_departed(ProcessContext&, const OwnerResolver&);
  // Takes the node out of the ring, unless it is up.
  void remove(ProcessContext&, const Term& node) const;
  // Returns a member of this cluster that still has a quorum and cannot be reached, or [].
  Term serving_behind_broken_link() const;

 private:
  Majority majority_beside_legacy() const;
  Majority majority_beside_database() const;
  NodeSet stopped_names() const;
  const Voters& voters() const { return parts_.identity.voters(); }

  const RingView& ring_;
  const Parts parts_;
  Departures departures_;
  VoterMarks marks_, overdue_marks_;
  Instant marks_since_{};
  std::optional<Majority> announced_;
};

}  // namespace supervisorring
