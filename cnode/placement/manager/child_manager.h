// ChildManager: which children of one supervisor run on this member, and how they get here and
// away.
//
// Inputs are calls with the time; after each, take_effects() says what is to be done. attach() it
// to the local supervisor, tell it of peers and of the ring, and give it the list of children.
// A child belongs to the owner of {Supervisor, Id} on the supervisor's ring. One that belongs
// elsewhere is handed off (placement/handoff/source.h). One that belongs here is started, unless
// another member holds it (placement/manager/holders.h).
//
// This class decides where each child belongs. Its parts start, hand off, end and find children.
#pragma once

#include "placement/manager/child_handoffs.h"
#include "placement/manager/child_routes.h"
#include "placement/manager/placement_report.h"

namespace supervisorring {

// leaving: for how long nobody taking a child is no answer yet
inline constexpr Duration kLastTries = std::chrono::seconds(3);
// A member that leaves tries a failed handoff again at least this often.
inline constexpr Duration kLastRetryOfLeaver = std::chrono::seconds(1);
// A get_all/0 that takes longer counts as hung. Requests wait meanwhile, and time out after 9 s.
inline constexpr Duration kListPatience = std::chrono::seconds(5);

class ChildManager {
 public:
  // `first_move`: the number of the first move; another one at every start of the program.
  ChildManager(Term supervisor, Term self, std::uint64_t first_move);

  // ---- parts ------------------------------------------------------------------------------------
  const LocalStatus& status() const { return status_; }
  const MembersView& members() const { return members_; }
  const KnownChildren& children() const { return children_; }
  const Holders& holders() const { return holders_; }
  const ChildRoutes& routes() const { return routes_; }
  NamedChildren& names() { return names_; }
  ChildStarts& starts() { return starts_; }
  ChildHandoffs& handoffs() { return handoffs_; }
  Endings& endings() { return endings_; }
  Declarations& declarations() { return declarations_; }
  Fallbacks& fallbacks() { return fallbacks_; }
  PlacementReport report() const;

  // ---- settings ---------------------------------------------------------------------------------
  // It is not owned.
  void set_saved_states(SavedStates* saved) {
    saved_ = saved;
    open_.out.set_saved_states(saved);
    open_.in.set_saved_states(saved);
  }
  // Where the rings that it is given come from; without it, a store of its own.
  void share_rings(std::shared_ptr<RingStore> rings) { members_.share_rings(std::move(rings)); }

  // ---- inputs: what there is --------------------------------------------------------------------
  // The local supervisor, or null while it is being restarted. Not owned. A new one has no
  // children.
  void attach(const Supervisor* local, Instant now);
  // All children there should be: static ones and those of the handlers.
  void set_children(const SharedSpecs& children, Instant now);
  // What has changed in them. Costs that, and what has changed in the local supervisor since.
  // False: set_children() has to be called.
  bool change_children(const NamedChanges&, Instant now);
  // Every handler has answered: the children given last are all there are (named_children.h).
  // `no_other`: what they do not name is ended after a moment, also while the ring stays the same.
  void all_are_named(Instant now, bool no_other = false);
  // A new definition has added, changed or removed these static children. Call set_children()
  // first.
  void redefine(std::span<const Term> ids, Instant now);
  // The user's list is being read again. No dynamic child starts until list_is_current(), or for
  // kListPatience.
  void await_list(Instant now);
  // An earlier read has been answered, so the awaited one only begins now.
  void renew_list_patience(Instant now);
  void list_is_current(Instant now);
  // A handler has deleted the child. A failover may have started it from the list just before.
  void unlisted(const Term& id, Instant now);
  // The ring of all up members as it is now, and the ring of those that own the children
  // (eligible.h). `leaving`: hand everything over.
  void ring_changed(std::shared_ptr<const Ring> up, std::shared_ptr<const Ring> owners,
                    HashFormat format, bool settled, bool leaving, Instant now);
  // In a minority under the policy quorum (cluster/gossip/partition.h): ends what runs and begins
  // nothing. REQUIRES: the ring is not settled while it is so.
  void stand_down(bool down, Instant now);
  // A cordoned member stays the holder of all children in its table, whoever owns them.
  void keep_children(bool keep, Instant now);
  void peer_is(const Term& node, PeerKind kind, Instant now);
  void peer_is_leaving(const Term& node, Instant now);
  // Not connected any more. It is lost when it is not up either.
  void peer_gone(const Term& node, Instant now);
  // It has connected, or its program has restarted.
  void peer_reconnected(const Term& node, Instant now);

  // ---- inputs: how holders are known ------------------------------------------------------------

  // Nothing starts or moves until view_activated(). Call it before the view's ring_changed().
  void await_view(Instant now);
  // `runners`: the members of the view that run this supervisor, this one among them.
  void view_activated(ViewNumber, NodeSet runners, Instant now);
  // A view has passed without this member, so all its instances are terminated.
  void fence(Instant now);
  // There are no views while older members are up. A new manager is in this state.
  void infer_ownership(Instant now);

  // ---- inputs: answers to effects (child_effects.h) ---------------------------------------------
  // As supervisor:start_child/2 or restart_child/2
  void start_done(const Term& id, const Term& result, Instant now);
  void stopped(const Term& id, Instant now);
  void command_done(const handoff::Ticket&, const handoff::Done&, Instant now);

  // ---- inputs: calls, messages and time ---------------------------------------------------------
  // Somebody asked for the end of a child that is here (terminate_child, delete_child): what was
  // about to start it does so no more.
  void end_requested(const Term& id, Instant now);
  // The child has restarted from a checkpoint that has diverged from another one.
  void review(const Term& id, Instant now) {
    handoffs_.schedule().review(id);
    pump(now);
  }
  // The child keeps crashing here, and a BEAM member can run it (fallbacks.h).
  void send_back(const Term& id, const std::string& crash, Instant now);
  // The start that an owner has delegated to this member has begun, or has been refused.
  void delegation_begun(const Term& id, Instant now);
  // The store has given the child to another member.
  void claim_lost(const Term& id, Instant now);
  // The local supervisor's table has changed.
  void table_changed(Instant now) { pump(now); }
  // Whether table_changed() may have something to do.
  bool watches_table() const {
    return open_.out.size() + declarations_.size() + endings_.passivating().size() > 0;
  }
  // Takes ask, answer, holds and released of this supervisor.
  void received(const Term& node, const PeerBody& body, Instant now);
  void received(const Term& node, std::span<const handoff::Message>, Instant now);
  void timeout(Instant now);

  // ---- outputs ----------------------------------------------------------------------------------
  std::vector<MgrEffect> take_effects();
  std::optional<Instant> next_timeout() const;

  // ---- looking ----------------------------------------------------------------------------------
  BrokenInvariant check_invariants() const { return starts_.check_invariants(); }
  // Leaving: nothing runs here any more that another member could have.
  bool drained() const;
  // Leaving: no member has been there to take what still runs here, for kLastTries.
  bool nobody_takes(Instant now) const;

 private:
  const Supervisor* local() const { return children_.local(); }

  // Where a child belongs, and what follows from that
  void replan(Instant now, bool ring_change);
  void look_at_all(Instant now);
  void look_at(const std::vector<Term>& changed, Instant now);
  void look_at(const Term& id, KnownChild&, Instant now, bool ring_change);
  void place(const Term& id, KnownChild&, Instant now, bool ring_change);
  void place_here(const Term& id, KnownChild&, const std::optional<Term>& owner_before, Instant now,
                  bool ring_change);
  void place_elsewhere(const Term& id, KnownChild&, Instant now);
  void place_after(const handoff::Outcome&, Instant now);
  void place_after(const handoff::Target::Arrival&, Instant now);
  void offer_declined(const Term& owner, Instant now);
  void release_if_gone(const Term& id, Instant now);
  void follow_passivation(const Term& id, Instant now);
  void run_retries(Instant now);
  enum class Dropping : bool { all, changed };
  void drop(Dropping, const std::string& why, Instant now);
  void pump(Instant now);
  void pump_handoffs(Instant now);

  // Holders
  void pump_directory(Instant now);
  void follow_table(Instant now);
  void handle_holds(const Term& node, const PeerHolds&, Instant now);
  void handle_released(const Term& node, const PeerReleased&, Instant now);
  void deleted_elsewhere(const Term& id, Instant now);
  void handle_ask(const Term& node, const PeerAsk&, Instant now);
  void peer_lost(const Term& node, Instant now);

  ChildEffects effects_;
  MembersView members_;
  KnownChildren children_{members_.self(), effects_};
  NamedChildren names_{children_};
  Retries retries_{effects_};
  Holders holders_{members_, effects_};
  LocalStatus status_;
  SavedStates* saved_ = &no_saved_states();
  OpenHandoffs open_;
  Fallbacks fallbacks_;
  Endings endings_{children_, open_, effects_};
  ChildStarts starts_{{status_, members_, children_, names_, open_, declarations_, fallbacks_,
                       holders_, retries_, effects_}};
  Declarations declarations_{
      {status_, members_, children_, names_, open_, starts_, fallbacks_, holders_, effects_}};
  ChildHandoffs handoffs_{{status_, members_, children_, names_, open_, endings_, starts_, retries_,
                           holders_, declarations_, fallbacks_, saved_, effects_}};
  ChildRoutes routes_{{status_, members_, children_, open_, endings_, starts_, retries_, holders_,
                       declarations_, saved_}};
  std::uint64_t followed_until_ = 0;  // of the local supervisor's recent changes
  std::uint64_t dropped_until_ = 0;   // likewise, while it stands down
  Instant next_sweep_{};
};

}  // namespace supervisorring
