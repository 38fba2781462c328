// Views: how this member agrees with the others on a sequence of views (view.h).
//
// The candidate whose name sorts first leads (view_leader.h). It sends `prepare`, collects a
// `promise` from every candidate, and sends `install`. Each member then tells all others
// `installed`, behind the state of its replicas. It is active when it has heard that from all of
// them and has caught up.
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
//   - Only an operator overrules the voters, and supersedes only those whose disks were named.
//   - A view that overrules the voters has a new cluster id (lineage.h). Its members learn that
//     from the leader's claim, which has to be sent before the `install`.
//   - Nothing is retransmitted. After a connection was lost, the members form a new view.
//
// The member's record, and the cluster to which it belongs, are those of its ClusterIdentity.
//
// This is a sans-IO state machine. After each input, perform the effects of the identity, and then
// take_effects().
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/views/amendments.h"
#include "cluster/views/candidates.h"
#include "cluster/views/view_leader.h"

namespace supervisorring {

class Views {
 public:
  enum class Phase : std::uint8_t {
    none,         // no view has been installed since the start, or a legacy member is up
    installed,    // some member has not confirmed the view yet
    catching_up,  // all have, and the replicas fetch what they lack
    active,
    excluded,  // under `quorum`, another member has installed a later view without this one
  };

  // The identity outlives this object.
  Views(Term self, ClusterIdentity& identity) : self_(std::move(self)), identity_(identity) {}

  // ---- inputs --------------------------------------------------------------------------------
  // `last` is the view that the previous port program beside this BEAM had installed.
  // REQUIRES: the identity has been started.
  void start(std::optional<View> last);
  void observe(views::Surroundings);
  // The node has connected, or its program has restarted: earlier messages may have been lost.
  void reconnected(const Term& node);
  // Error: the message is malformed, and was ignored.
  Result<bool> received(const Term& node, const Term& message);
  // REQUIRES: Phase::catching_up, and the replicas have all that the members have told of.
  void caught_up();
  // REQUIRES: Phase::active, and all that this member had at caught_up() is on its disk.
  void synced();
  // The disk has this record.
  void stored(ViewRecord);
  // It has no effects before the next input.
  void identity_changed(ClusterIdentity::Change);
  // Asks for a view that is newer than promised().
  void renew();
  // Does the same for one supervisor. It has no effects before the next input.
  void renew(const Term& supervisor);
  // Gives up the disk that this voter has had, if the others cannot go on without it.
  void remove_voter(const Term& node);
  // This member has left, and takes part in no more views.
  void say_goodbye();
  void tick();

  // ---- outputs -------------------------------------------------------------------------------
  std::vector<views::Effect> take_effects() { return std::exchange(effects_, {}); }
  bool needs_tick() const { return !gone_ && (wants_view() || candidates_.probing()); }

  Phase phase() const { return phase_; }
  const View* view() const { return phase_ == Phase::none ? nullptr : &*view_; }
  ViewNumber promised() const { return promised_; }
  // Returns the last view that has concerned the supervisor, or `none` without a view().
  ViewNumber number_for(const Term& supervisor) const {
    return view() ? amendments_.number_for(supervisor) : ViewNumber::none;
  }
  const NodeSet& candidates() const { return candidates_.nodes(); }
  ViewProgress progress() const;
  // The changes of the voters that came with this member are over, so another one may go.
  bool is_admitted() const;
  // Returns why the last proposal did not become a view, or "" if it did.
  const std::string& refusal() const { return refusal_; }
  // Tells whether the node has been in every view since that one, and is to be in the next.
  bool may_grant_lease(const Term& node, ViewNumber its_view) const;
  BrokenInvariant check_invariants() const;

 private:
  struct Prepare {
    Term leader;
    ViewNumber number, known;
    NodeSet members;
  };

  void dispatch(const Term& node, const Term& message);
  void handle_install(View, ViewScope);
  void handle_amend(View, SupervisorSet);
  void handle_installed(const Term& node, ViewNumber, OnDisk);
  void handle_excluded(const Term& node, ViewNumber);

  void outdate();
  void advance();
  ViewLeader::Member as_leader() const;
  bool breaks_lease(const NodeSet& members) const;
  void answer_prepare();
  void promise(ViewNumber, const NodeSet& members);
  Promise own_promise(ViewNumber leader_knows, const ViewScope&) const;
  void confirm_stored();
  void refused(std::string why);
  void update_candidates();
  void tell_if_excluded(const Term& node);
  void send(const Term& node, Term message);

  bool takes_part() const { return around_.takes_part && !around_.older_members && !gone_; }
  bool wants_view() const;

  const Term self_;
  ClusterIdentity& identity_;
  std::vector<views::Effect> effects_;
  views::Surroundings around_;
  ViewCandidates candidates_{self_};
  ViewLeader leader_{self_, identity_, effects_};

  Phase phase_ = Phase::none;
  std::optional<View> view_;
  Amendments amendments_;
  ViewNumber promised_ = ViewNumber::none;
  NodeSet promised_members_;
  ViewNumber complete_ = ViewNumber::none;  // see Promise
  Confirmations confirmations_;
  std::optional<Prepare> prepare_;  // not answered yet
  int ticks_waited_ = 0;
  int ticks_installing_ = 0, ticks_of_last_install_ = 0;  // from a promise until all have confirmed
  bool gone_ = false;
  bool is_admitted_ = false;
  bool is_promise_void_ = false;
  bool outdated_ = true;  // something has changed since this member's last promise
  Term asked_;            // the leader that was asked for a view since then
  std::string refusal_;
  int refusals_ = 0;    // in a row, with that text
  NodeSet forced_out_;  // by an operator, until a view is active

  // What waits for the disk.
  std::optional<views::Send> unsent_promise_;
  NodeSet owed_installed_;
};

}  // namespace supervisorring
