// Views: how this member agrees with the others on a sequence of views (view.h).
//
// The candidate whose name sorts first leads. It sends `prepare`, collects a `promise` from every
// candidate, and sends `install`. Each member then tells all others `installed`, behind the state
// of its replicas. It is active when it has heard that from all of them and has caught up.
// A view that concerns only some supervisors has `amend` in place of `install` (amendments.h).
//
// A `promise` and an `installed` say that the sender's disk has them. Until it does, the member
// sends `offer` and `accepted`, which suffice from a minority. So a slow disk delays no view.
//
// Invariants:
//   - A member installs views in the order of their numbers, and only the one that it last
//     promised. The disks of a quorum reserve a view's number before it is installed, and have
//     the view before it is active.
//   - A member promises only if the view would drop no member that it counts as alive, or that has
//     a read lease from it.
//   - A member that installs a view tells those outside it before it acknowledges anything else.
//     So under `quorum`, a member outside the latest view gets no write acknowledged.
//   - A change of the voters ends only when a quorum of them has synced all earlier writes.
//   - A member that has heard of voters founds no cluster, unless an operator orders it.
//   - Only an operator overrules the voters, and supersedes only those whose disks were named.
//   - A view that overrules the voters has a new cluster id (lineage.h). Its members learn that
//     from the leader's claim, which has to be sent before the `install`.
//   - Nothing is retransmitted. After a connection was lost, the members form a new view.
//
// This is a sans-IO state machine: call take_effects() after each input.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/crdt/broken_invariant.h"
#include "cluster/views/amendments.h"
#include "cluster/views/autopilot.h"
#include "cluster/views/candidates.h"
#include "cluster/views/electorate.h"
#include "cluster/views/next_view.h"
#include "cluster/views/view_record.h"
#include "supervisorring/time.h"

namespace supervisorring {

// What a member tells the others about its cluster.
struct ClusterClaim {
  enum class Stage : std::uint8_t {
    unfounded,
    learns,      // it has heard of voters, and has not been in their view
    has_voters,  // and cannot serve at the moment
    serves,
    yields,  // it hands its states to an older cluster, has been superseded, or is undecided
  };
  ClusterId cluster = ClusterId::none;
  Stage stage = Stage::unfounded;
  bool is_empty = false;   // it has no states and no dynamic children
  bool has_rival = false;  // a member of a cluster that stays apart from this one is up
  Lineage lineage = {};    // of `cluster`
  bool operator==(const ClusterClaim&) const = default;
};
Term to_term(const ClusterClaim&);
ClusterClaim read_cluster_claim(const Term&);  // throws BadTerm

namespace views {

inline constexpr Duration kTick = std::chrono::milliseconds(250);

struct Disks {
  bool are_synced = false;  // Writes wait for them.
  bool is_down = false;     // This member's disk fails or hangs.
  NodeSet behind;           // See ViewRules.
  NodeSet failing;          // See Intentions.
};

// What the rest of the member knows.
struct Surroundings {
  bool takes_part = false;     // it has joined, and has the data
  bool older_members = false;  // a member is up that knows no views, so there are none
  bool departing = false;      // it is not up, but has children to hand off
  bool retires = false;
  NodeSet up, nodes;
  NodeSet reachable;  // the connected members that know views
  std::vector<RingWeight> weights;
  Epoch highest_epoch = Epoch::none;  // in the store
  std::size_t cluster_size = 0;       // as expected by the user; 0: unknown
  std::int64_t new_ring = 1;          // see ViewRules
  NodeSet removed;                    // likewise
  bool stops = false;
  bool stands_down = false;  // it is in a minority, and has forgotten who holds which child
  bool awaits_bootstrap = false;
  bool keeps_apart = false;  // It is set to wait for a bootstrap, and so to merge with no other.
  bool resumes = false;      // Its ring has run without voters, and needs no bootstrap.
  NodeSet left;              // see Intentions
  Electorate electorate;
  Disks disks;
  bool keeps_states = true;  // see ViewRules
  NodeSet hidden;            // These are no candidates, even if they answer probes (links.h).
  NodeSet lease_holders;     // This member has granted them a read lease, which still runs.
};

// What is particular to this start of the member.
struct Birth {
  ReplicaId replica;  // a new one, in case it needs that
  DirectoryId directory = DirectoryId::unknown;
  bool has_disk = false;  // Without one, each Persist counts as stored at once.
};

struct Send {
  Term node, message;
};
// Write and sync the file, and then call stored(). A later record may take its place.
struct Persist {
  ViewRecord record;
};
// view() is a new one. Send the state of the replicas to its members before any later Send.
struct Installed {
  bool fenced;  // a view has passed without this member, so its instances have been replaced
  ViewScope scope;
};
struct Warn {
  std::string text;
};
// A view has gone on without this node, which an operator has named. Take it out of the ring.
struct Remove {
  Term node;
};
using Effect = std::variant<Send, Persist, Installed, Warn, Remove>;

}  // namespace views

class Views {
 public:
  enum class Phase : std::uint8_t {
    none,         // no view has been installed since the start, or older members are up
    installed,    // some member has not confirmed the view yet
    catching_up,  // all have, and the replicas fetch what they lack
    active,
    excluded,  // under `quorum`, another member has installed a later view without this one
  };

  // `last`: the view that the previous port program beside this BEAM had installed.
  Views(Term self, bool quorum, views::Birth, ViewRecord record, std::optional<View> last);

  // ---- inputs --------------------------------------------------------------------------------
  void observe(views::Surroundings);
  // The node has connected, or its program has restarted: earlier messages may have been lost.
  void reconnected(const Term& node);
  // Error: the message is malformed, and was ignored.
  Result<bool> received(const Term& node, const Term& message);
  // REQUIRES: Phase::catching_up, and the replicas have all that the members have told of.
  void caught_up();
  // REQUIRES: Phase::active, and all that this member had at caught_up() is on its disk.
  void synced();
  void stored(ViewRecord);
  // The disk is an old copy, so this member becomes a new replica, which vouches for nothing.
  // REQUIRES: no view().
  void disown_replica();
  // Asks for a view that is newer than promised().
  void renew();
  // Does the same for one supervisor. It has no effects before the next input.
  void renew(const Term& supervisor);
  // Gives up the disk that this voter has had, if the others cannot go on without it.
  void remove_voter(const Term& node);
  // Lets the members that are up found a cluster, however few they are, unless one has voters.
  void bootstrap();
  // A member of the ring says this. Without a cluster of its own, this member joins that one.
  void meet(const ClusterClaim&);
  // A connected node has this lineage. This member may share it, follow it or be superseded by it.
  void meet(const Lineage&, const SignsOfLife& own);
  // Gives the cluster a lineage if it has none, so that it merges with no other.
  void keep_apart();
  // The ring's policy has changed, or this member has learnt it.
  void set_quorum(bool quorum);
  // This member has states from a time alone. It becomes the only voter of a ring with that id,
  // unless it belongs to a cluster.
  void count_as_cluster(std::int64_t ring);
  // Gives up the view and the voters.
  void become_learner_of(ClusterId);
  // This member has left, and takes part in no more views.
  void say_goodbye();
  void tick();

  // ---- outputs -------------------------------------------------------------------------------
  std::vector<views::Effect> take_effects() { return std::exchange(effects_, {}); }
  bool needs_tick() const { return !gone_ && (wants_view() || candidates_.probing()); }

  Phase phase() const { return phase_; }
  const View* view() const { return phase_ == Phase::none ? nullptr : &*view_; }
  ViewNumber promised() const { return promised_; }
  // Returns the last view that has concerned the supervisor. REQUIRES: view()
  ViewNumber number_for(const Term& supervisor) const { return amendments_.number_for(supervisor); }
  const ViewRecord& record() const { return record_; }
  const ViewRecord& stored_record() const { return stored_; }
  // Tells whether the disk says to which replica and cluster this member's data belongs.
  bool is_identity_stored() const;
  const Voters& voters() const { return record_.voters; }
  // False: this member and those that it can count on are too few to form a view.
  bool has_quorum() const { return !voters().exist() || voters().has_quorum(candidates_.nodes()); }
  const NodeSet& candidates() const { return candidates_.nodes(); }
  const Term& leader() const { return *candidates_.nodes().begin(); }
  bool has_been_active() const { return view() != nullptr && complete_ != ViewNumber::none; }
  // The changes of the voters that came with this member are over, so another one may go.
  bool is_admitted() const { return is_admitted_ && !lacks_vote() && is_identity_stored(); }
  // The view is active, and reflects all that this member has to say.
  bool is_stable() const { return phase_ == Phase::active && !wants_view(); }
  // Returns why the last proposal did not become a view, or "" if it did.
  const std::string& refusal() const { return refusal_; }
  // Tells whether the node has been in every view since that one, and is to be in the next.
  bool may_grant_lease(const Term& node, ViewNumber its_view) const;
  ClusterClaim claim() const;
  bool is_superseded() const { return quorum_ && record_.is_superseded(); }
  BrokenInvariant check_invariants() const;

 private:
  struct Prepare {
    Term leader;
    ViewNumber number, known;
    NodeSet members;
  };
  struct Proposal {
    ViewNumber number;
    NodeSet members;
    Promises promises;
    bool refused = false;  // by next_view(), so only other members or facts can help
    NodeSet reserved;      // The disks of these members have the number.
    bool awaits_disks = false;
  };
  enum class OnDisk : bool { no, yes };
  struct Confirmation {
    ViewNumber number;
    OnDisk on_disk;
  };

  void dispatch(const Term& node, const Term& message);
  void handle_renew(const Term& node, ViewNumber above);
  void handle_promise(const Term& node, ViewNumber, Promise, OnDisk);
  void handle_install(View, ViewScope);
  void handle_amend(View, SupervisorSet);
  void handle_installed(const Term& node, ViewNumber, OnDisk);
  void handle_excluded(const Term& node, ViewNumber);

  void outdate();
  void advance();
  bool has_members(const NodeSet&) const;
  bool breaks_lease(const NodeSet& members) const;
  void answer_prepare();
  void promise(ViewNumber, const NodeSet& members);
  Promise own_promise(ViewNumber leader_knows, const ViewScope&) const;
  void reserve(ViewNumber);
  void persist();
  void confirm_stored();
  bool may_skip_disk() const;
  NodeSet confirmers(OnDisk at_least) const;
  bool only_awaits_disks() const;
  void ask_for_view();
  void propose();
  void send_prepare(const Term& node);
  void conclude();
  ViewScope scope_of(const Proposal&) const;
  void change_voters();
  void refused(std::string why);
  void leave_voters();
  void dissolve_voters();
  void give_up_quorum();
  void record_view();
  std::optional<Lineage> follow_or_outlive(const Lineage&, const SignsOfLife&);
  void set_cluster(ClusterId);
  void begin_cluster(const NextView&, const Promises&);
  Founding founding() const;
  void update_candidates();
  void tell_if_excluded(const Term& node);
  void send(const Term& node, Term message);

  bool takes_part() const { return around_.takes_part && !around_.older_members && !gone_; }
  bool wants_view() const;
  bool lacks_vote() const {
    return !voters().includes(self_) && !around_.electorate.is(self_, Electorate::Kind::c_node);
  }
  ViewNumber floor() const { return std::max(highest_, view_of(around_.highest_epoch)); }

  const Term self_;
  const views::Birth birth_;
  ViewRecord record_, stored_;
  views::Surroundings around_;
  ViewCandidates candidates_{self_};
  bool quorum_;
  // It has started under `keep_all` with voters, and drops them unless it learns otherwise in time.
  bool has_obsolete_voters_;

  Phase phase_ = Phase::none;
  std::optional<View> view_;
  Amendments amendments_;
  ViewNumber promised_;
  NodeSet promised_members_;
  ViewNumber highest_;                      // of all numbers that this member has heard of
  ViewNumber complete_ = ViewNumber::none;  // see Promise
  std::map<Term, Confirmation, Precedes> confirmed_;  // the last one of each member
  std::optional<Prepare> prepare_;                    // not answered yet
  int ticks_waited_ = 0;
  int ticks_installing_ = 0, ticks_of_last_install_ = 0;  // from a promise until all have confirmed
  bool gone_ = false;
  bool is_admitted_ = false;
  std::int64_t founded_ring_ = 0;
  bool is_promise_void_ = false;
  bool outdated_ = true;  // something has changed since this member's last promise
  Term asked_;            // the leader that was asked for a view since then
  std::string refusal_;
  int refusals_ = 0;  // in a row, with that text

  // What waits for the disk.
  std::optional<views::Send> unsent_promise_;
  NodeSet owed_installed_;

  // What an operator has ordered, until a view is active.
  NodeSet forced_out_;
  bool is_ordered_to_found_ = false;

  // As the leader.
  std::optional<Proposal> proposal_;
  bool renewal_asked_ = false;
  NodeSet synced_;         // in the current view
  Intentions intentions_;  // likewise

  std::vector<views::Effect> effects_;
};

}  // namespace supervisorring
