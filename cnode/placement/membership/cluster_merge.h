// ClusterMerge: how a member goes over to an older cluster, and how one of that takes its states.
//
//   apart -> yields -> offers -> erases -> apart, as a learner of the older cluster
//
// Invariants:
//   - A member yields only to a cluster that serves, as cluster/views/cluster_relations.h says. If
//     none serves any more while it offers, it goes on in its own.
//   - Once it yields, it holds no child and shares its records with nobody. It offers them when the
//     other members of its cluster have stopped serving too.
//   - Once they have met, neither cluster starts a child whose state the other may have.
//   - It erases its records only when all have committed in the older cluster, and are on the disk
//     of the member that has taken them.
//
// A member whose cluster is superseded (cluster/views/lineage.h) hands nothing over. It ends its
// program once its children have stopped, and the next start sets its files aside.
//
// A cluster's id, which is `cluster` in the status, records when it was founded. While the older
// cluster has no quorum, the two stay apart and log a warning. For up to a minute, the older one
// activates no id whose state may be on its way.
//
// There is one for each node. It runs in the peer process.
#pragma once

#include <map>
#include <optional>

#include "placement/membership/view_driver.h"
#include "storage/checkpoints/drafts.h"
#include "storage/checkpoints/foreign_states.h"

namespace supervisorring {

// ForeignRows: passes the side rows that are apart from a page of foreign states, page by page.
//
//   {foreign_rows, Bytes}    a store::FetchRows to the member that yields, and store::Rows back
//
// A member of the older cluster has at most one request open. It runs in the peer process.
class ForeignRows {
 public:
  ForeignRows(const ReplicaDriver& records, const PostBox& peer_box)
      : records_(records), peer_box_(peer_box) {}

  // Holds the rows of this page in place of those of the previous one.
  void lend(const store::Page&);
  RowSource source(const Term& node, const store::SideRows&);

  Result<bool> handle(ProcessContext&, const Term& node, const Term& bytes);
  void tick(ProcessContext&);

 private:
  struct Request {
    Instant until;
    RowsAnswer then;
  };
  store::Rows answer(const store::FetchRows&) const;
  void conclude(ProcessContext&, Result<store::RowsPage>);
  void send(ProcessContext&, const Term& node, const store::Message&) const;

  const ReplicaDriver& records_;
  const PostBox& peer_box_;
  std::map<std::uint64_t, store::HeldRowsPtr> lent_;  // by their digests
  std::optional<Request> open_;
  std::int64_t requests_ = 0;
};

class ClusterMerge final : public PeerTopic {
 public:
  ClusterMerge(const MemberSettings& settings, const Supervisors& supervisors,
               ClusterIdentity& identity, ViewDriver& views, ReplicaDriver& records, Store& store,
               const PostBox& peer_box)
      : settings_(settings),
        supervisors_(supervisors),
        identity_(identity),
        views_(views),
        records_(records),
        peer_box_(peer_box),
        states_(records, store, views) {}

  ForeignStates& states() { return states_; }
  const ForeignStates& states() const { return states_; }

  // Tells whether another cluster may yet bring the child's state, or a later version of it.
  bool awaits_state_of(const ChildKey&, Instant now);

  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void tick(ProcessContext&) override;

 private:
  enum class Phase : std::uint8_t { apart, yields, offers, erases };
  // The answer to a last page, which waits for the disk.
  struct Receipt {
    Term message;
    store::Clock clock;
  };
  // The time in which members of younger clusters yield to this one.
  struct Intake {
    Instant since;     // its beginning, or the last page that was taken
    store::Clock own;  // This cluster had these states before.
  };

  void follow_intake(Instant now);
  void set_yielding(ProcessContext&, bool yields);
  void become_learner_of(ProcessContext&, ClusterId);
  void give_way(ProcessContext&);
  void begin_yielding(ProcessContext&, const ClusterClaims::OtherCluster&);
  void offer(ProcessContext&);
  void handle_taken(ProcessContext&);
  void begin_erasing(ProcessContext&);
  Result<bool> handle_offer(ProcessContext&, const Term& node, const Term& body);
  void tell(ProcessContext&, const Term& node, const Term& body) const;

  const MemberSettings& settings_;
  const Supervisors& supervisors_;
  ClusterIdentity& identity_;
  ViewDriver& views_;
  ReplicaDriver& records_;
  const PostBox& peer_box_;
  ForeignStates states_;
  ForeignRows rows_{records_, peer_box_};

  Phase phase_ = Phase::apart;
  ClusterId older_ = ClusterId::none;
  store::Key from_;                 // the first key of the page that is under way
  std::optional<store::Key> next_;  // that of the following page, if there is one
  Term offer_;                      // the reference of that page
  Instant yielded_at_, offered_at_;
  std::optional<Intake> intake_;
  bool has_damage_ = false;
  std::map<Term, Receipt, Precedes> receipts_;
  // The members of a cluster offer the same rows, so one page with rows apart is taken at a time.
  bool takes_rows_ = false;
  std::map<Term, Term, Precedes> postponed_;  // offers that wait for that or for a higher view
};

}  // namespace supervisorring
