// ChildManager: which children of one supervisor run on this member, and how they get here and
// away.
//
// Inputs are calls with the time; after each, take_effects() says what is to be done. attach() it
// to the local supervisor, tell it of peers and of the ring, and give it the list of children.
// A child belongs to the owner of {Supervisor, Id} on the supervisor's ring. One that belongs
// elsewhere is handed off (placement/handoff/source.h). One that belongs here is started, unless
// another member holds it (placement/manager/holders.h).
#pragma once

#include <functional>
#include <unordered_map>
#include <unordered_set>

#include "otp/term/durations.h"
#include "placement/handoff/source.h"
#include "placement/handoff/target.h"
#include "placement/manager/declarations.h"
#include "placement/manager/handoff_schedule.h"
#include "placement/manager/holders.h"
#include "placement/manager/named_children.h"
#include "placement/manager/placement_report.h"
#include "placement/manager/route.h"

namespace supervisorring {

// leaving: for how long nobody taking a child is no answer yet
inline constexpr Duration kLastTries = std::chrono::seconds(3);
// A member that leaves tries a failed handoff again at least this often.
inline constexpr Duration kLastRetryOfLeaver = std::chrono::seconds(1);

class ChildManager {
 public:
  // `first_move`: the number of the first move; another one at every start of the program.
  ChildManager(Term supervisor, Term self, std::uint64_t first_move)
      : effects_(std::move(supervisor)),
        members_(std::move(self)),
        out_(members_.self(), handoff::Number{static_cast<std::int64_t>(first_move)},
             handoff_effects_) {}

  // ---- settings ---------------------------------------------------------------------------------
  // Tells which children are C++ objects here. By default all are.
  void set_native(std::function<bool(const ChildSpec&)> native) { native_ = std::move(native); }
  // Tells which C++ instances took long to set up.
  void set_heavy(std::function<bool(const Term& pid)> is_heavy) { is_heavy_ = std::move(is_heavy); }
  // Gives a child that is `in_list`; null: it is not there any more.
  void set_list(std::function<SharedSpec(const Term& id)> list) { list_ = std::move(list); }
  // How long the user's migrate may take.
  void set_migrate_timeout(Duration timeout) { out_.set_migrate_timeout(timeout); }
  void limit_reply_waits(Instant until) { out_.limit_reply_waits(until); }
  // It is not owned.
  void set_saved_states(SavedStates* saved) {
    saved_ = saved;
    out_.set_saved_states(saved);
    in_.set_saved_states(saved);
  }
  // How many children may be starting at once. REQUIRES: > 0
  void limit_starts(std::size_t most) { starts_.set_limit(most); }
  void limit_paused(std::size_t most) { out_.limit_paused(most); }
  // How many children may move away a second; not owned, may be shared with other supervisors'.
  // None: as many as kMaxMovesInFlight allow.
  void set_move_rate(MoveRate* rate) { schedule_.set_rate(rate); }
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
  // The ring of all up members as it is now, and the ring of those that own the children
  // (eligible.h). `leaving`: hand everything over.
  void ring_changed(std::shared_ptr<const Ring> up, std::shared_ptr<const Ring> owners,
                    HashFormat format, bool settled, bool leaving, Instant now);
  // true: a ring_changed() will follow. No move begins until then: it would go by the old ring.
  // false: it will not follow.
  void ring_will_change(bool will) { schedule_.set_awaits_ring(will); }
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
  // `record`: a handoff::Record of the previous port program.
  void take_over_handoff(const Term& id, const Term& record, Instant now);

  // ---- inputs: answers to effects (child_effects.h) ---------------------------------------------
  // As supervisor:start_child/2 or restart_child/2
  void start_done(const Term& id, const Term& result, Instant now);
  void stopped(const Term& id, Instant now);
  // The store has refused the child's instance, which is then not to blame if its start fails.
  void store_refused(const Term& id) {
    if (auto* const start = starts_.find(id)) start->is_refused = true;
  }
  void command_done(const handoff::Ticket&, const handoff::Done&, Instant now);

  // ---- inputs: calls, messages and time ---------------------------------------------------------
  // Somebody asked for the end of a child that is here (terminate_child, delete_child): what was
  // about to start it does so no more.
  void end_requested(const Term& id, Instant now);
  // Somebody asked for it to be forgotten (delete_child).
  void delete_requested(const Term& id, Instant now) { names_.deleted(id, now); }
  // The child has restarted from a checkpoint that has diverged from another one.
  void review(const Term& id, Instant now) {
    schedule_.review(id);
    pump(now);
  }
  // The store has given the child to another member.
  void claim_lost(const Term& id, Instant now);
  // The local supervisor's table has changed.
  void table_changed(Instant now) { pump(now); }
  // Whether table_changed() may have something to do.
  bool watches_table() const {
    return out_.size() + declarations_.size() + passivating_.size() > 0;
  }
  // Takes ask, answer, holds and released of this supervisor.
  void received(const Term& node, const PeerBody& body, Instant now);
  void received(const Term& node, std::span<const handoff::Message>, Instant now);
  void timeout(Instant now);

  // ---- children on demand -----------------------------------------------------------------------
  // Stops an idle instance. Its requests wait until it has left the table, and then activate the
  // child again. Nothing happens to an instance that is being handed off.
  void passivate(const Term& id, const Term& pid, Instant now);
  // Takes the place of command_done() for a handoff::Passivate that has ended the instance. It has
  // no effects before the next input.
  void passivated_for_move(const handoff::Ticket& ticket, Instant now) {
    out_.done(ticket, {.idle = true}, now);
  }
  std::size_t passivating() const { return passivating_.size(); }
  // The owner of a server that nobody holds records another member as its holder, and then asks
  // that one to activate it. Returns the view in which that counts, or nullopt if it may not.
  std::optional<ViewNumber> delegate(const Term& id, const Term& node);
  void delegation_declined(const Term& id, const Term& node, ViewNumber);
  // If it returns true, the start has to follow at once. The server is released when it has ended.
  bool accept_delegation(const Term& id, const Term& owner, ViewNumber);

  // ---- outputs ----------------------------------------------------------------------------------
  std::vector<MgrEffect> take_effects() { return effects_.take(); }
  std::optional<Instant> next_timeout() const;

  // ---- looking ----------------------------------------------------------------------------------
  Result<Term> owner_of(const Term& id) const;  // by the ring without the members that leave
  // The member that the child waits for, as it is not on that ring; []: it does not wait.
  Term waits_for(const Term& id, const Ring&) const;
  // The children that wait, as which_children lists them.
  std::vector<Term> waiting() const { return children_.waiting(); }
  // It is on its way from here, or to here.
  bool moves(const Term& id) const { return out_.contains(id) || in_.contains(id); }
  bool hands_off(const Term& id) const { return out_.contains(id) && out_.holds(id); }
  Route route(const Term& id, Need, Instant now) const;
  // For a child that is not in the table here: it was deleted, or has ended or failed to start at
  // its owner, which is this member. False: it may run elsewhere, or be about to start.
  bool is_gone_for_good(const Term& id) const;
  // False: it is not known yet which children other members hold.
  bool knows_holders() const { return holders_.are_known(); }
  bool keeps_children() const { return declarations_.is_cordoned(); }
  bool stands_down() const { return stood_down_; }
  // Its instance here is being terminated because it is not the holder.
  bool is_deposed(const Term& id) const { return ending_.contains(id); }
  // Where it has moved to just now; this member: it was terminated just now; []: neither.
  Term went_to(const Term& id, Instant now) const { return declarations_.went_to(id, now); }
  // Where it lies on the ring.
  Result<Digest> key_of(const Term& id, HashFormat format) const {
    return children_.key_of(id, format);
  }
  // Leaving: nothing runs here any more that another member could have.
  bool drained() const;
  // Leaving: no member has been there to take what still runs here, for kLastTries.
  bool nobody_takes(Instant now) const;
  bool nobody_owns() const { return members_.nobody(); }
  PlacementReport report() const;
  // Since the program has started.
  struct History {
    std::uint64_t failed_starts = 0;
    Durations starts;  // of those that failed, too
    Durations moves;   // away from here
  };
  const History& history() const { return history_; }

  // ---- children whose start has failed ----------------------------------------------------------
  std::optional<FailingChild> failing_start(const Term& id) const;
  std::vector<FailingChild> failing_starts() const;
  bool fails_by_itself(const Term& id) const;  // and not because of the store
  // The local supervisor has taken the child over.
  void stop_trying(const Term& id);
  bool is_starting(const Term& id) const { return starts_.is_starting(id); }
  SharedSpec spec_of(const Term& id) const;  // null: nobody names it
  bool has_failed_over(const Term& id) const;

 private:
  // Where a child belongs, and what follows from that
  void replan(Instant now, bool ring_change);
  void look_at(const std::vector<Term>& changed, Instant now);
  void look_at(const Term& id, KnownChild&, Instant now, bool ring_change);
  void place(const Term& id, KnownChild&, Instant now, bool ring_change);
  void place_here(const Term& id, KnownChild&, const std::optional<Term>& owner_before, Instant now,
                  bool ring_change);
  void place_elsewhere(const Term& id, KnownChild&, Instant now);
  std::optional<Term> owner_of(const KnownChild&) const;  // nullopt: it has none
  bool is_ours(const KnownChild* child) const {
    return child && child->is_owned_by(members_.self());
  }
  // It ends here, as nobody owns it now.
  static bool moves(const KnownChild& child) { return child.owner->is_atom(); }

  // Starts
  void ask_or_start(const Term& id, const std::optional<Term>& owner_before, Instant now);
  void queue_start(const Term& id);
  void queue_starts(const std::vector<Term>& ids);
  void forget_starts();
  void run_retries(Instant now);
  void pump(Instant now);
  void pump_starts(Instant now);
  void drop_all(const std::string& why, Instant now);
  // It runs here, and has been deleted: nobody is to get it.
  bool is_over(const Term& id, const KnownChild& child) const;

  // Handoffs
  void deliver(const Term& node, const handoff::Message&, Instant now);
  void pump_handoffs(Instant now);
  void begin_handoffs(Instant now);
  void hand_off(const Term& id, const Term& target, Instant now);
  void begin_handoff(const Term& id, const Term& target, handoff::Purpose, Instant now);
  void conclude(const handoff::Outcome&, Instant now);
  void conclude_local(const handoff::Outcome&);
  void admit_offers();
  void admit(const handoff::Target::Offered&);
  Term objection_to_commit(const Term& source, const Term& id);
  void conclude(const handoff::Target::Arrival&, Instant now);
  void review_instance(const Term& id, Instant now);
  void depose(const Term& id);
  void remove_entry(const Term& id);

  // Children on demand
  // Returns nullopt for a child that only a handoff can move. REQUIRES: it runs here.
  std::optional<ActivationTrials::Subject> trial_for(const Term& id, const Term& target) const;
  void follow_passivation(const Term& id, Instant now);

  // Holders and routing
  void pump_directory(Instant now);
  void follow_table(Instant now);
  void handle_holds(const Term& node, const PeerHolds&, Instant now);
  void handle_released(const Term& node, const PeerReleased&, Instant now);
  void deleted_elsewhere(const Term& id, Instant now);
  void handle_ask(const Term& node, const PeerAsk&, Instant now);
  Route route_by_guess(const Term& id, Need, Instant now) const;

  void peer_lost(const Term& node, Instant now);

  ChildEffects effects_;
  MembersView members_;
  KnownChildren children_{members_.self(), effects_};
  NamedChildren names_{children_};
  ChildStarts starts_{children_};
  Retries retries_{effects_};
  Holders holders_{members_, effects_};
  std::uint64_t followed_until_ = 0;  // of the local supervisor's recent changes

  handoff::Effects handoff_effects_;
  handoff::Target in_{handoff_effects_};
  handoff::Source out_;
  SavedStates* saved_ = &no_saved_states();
  const Supervisor* local_ = nullptr;
  std::function<bool(const ChildSpec&)> native_;
  std::function<bool(const Term& pid)> is_heavy_;
  std::function<SharedSpec(const Term& id)> list_;
  std::unordered_set<Term> ending_;             // see is_deposed()
  std::unordered_map<Term, Term> passivating_;  // pids, by id. Invariant: none of them moves
  HandoffSchedule schedule_{members_, out_, starts_.limit()};
  Declarations declarations_{{members_, children_, names_, out_, starts_, holders_, effects_}};
  bool settled_ = false;
  bool leaving_ = false;
  bool stood_down_ = false;
  bool list_has_all_ = false;  // but for temporary children
  Instant leaving_since_{};
  Instant next_sweep_{};
  History history_;
};

}  // namespace supervisorring
