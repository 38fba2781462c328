// Membership: one member's half of nano_ring, with who is up decided by evidence.
//
// start() first. Then report what happens as inputs, perform take_effects() after each, and call
// timeout() when next_timeout() has come. It speaks the protocol of NanoRing (nano_ring 0.0.3) with
// members that run the original. Where it does more: evidence.h says when a silent member is given
// up, verdicts.h how it comes back, gossip.h how changes are told at once. A member that sees
// itself removed from up while it lives puts itself back.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/gossip/candidates.h"
#include "cluster/gossip/forgetting.h"
#include "cluster/gossip/ring_records.h"
#include "cluster/gossip/verdicts.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

// From seeing its own removal to the end, as nano_ring's.
inline constexpr Duration kRemovedDelay = std::chrono::seconds(5);
// Between questions to members that are not up.
inline constexpr Duration kProbeInterval = std::chrono::seconds(2);
// A member to which no legacy member has gossiped for so long asks one whether it counts as up.
inline constexpr Duration kLegacySilence = std::chrono::seconds(10);
// Between AskMayJoin while nothing changes.
inline constexpr Duration kGuardInterval = std::chrono::seconds(10);
// A member puts itself back once in kRetryPause on average, and so much ahead of that.
inline constexpr Duration kPutBackAhead = 3 * kRetryPause;
// For answers to AskSet and AskFormat.
inline constexpr Duration kAskTimeout = std::chrono::seconds(2);
// A great ring gathers changes for so long, because each costs a new ring.
inline constexpr Duration kChangesPause = std::chrono::milliseconds(5);
// Lines in the log about bad input in each window.
inline constexpr int kMaxBadInputLines = 10;
inline constexpr Duration kBadInputWindow = std::chrono::seconds(10);

class Membership {
 public:
  // `pid`: of this member's NanoRing. `make_ref`: another reference each time.
  Membership(MembershipConfig config, Term pid, SharedFunction<Term()> make_ref);
  Membership(const Membership&) = delete;

  // ---- inputs ----
  void start(Time);
  void handle_message(const Term& message, Time);  // whatever came to 'Elixir.NanoRing'
  void node_up(const Term& node, Time);            // a connection is open
  void node_down(const Term& node, Time);          // it closed, or could not be opened
  // Of members of ours: that one is, and what it tells.
  void is_ours(const Term& node);
  void handle_news(const Term& sender, RingSets news, Time);
  void handle_digest(const Term& sender, const ring_message::SetsDigest&, Time);
  // To AskSet. unreachable: no connection, or no such process. silent: no answer in time.
  void set_answered(const Term& node, RingSet, const Term& answer, Time);
  enum class Unanswered { unreachable, silent };
  void set_unanswered(const Term& node, RingSet, Unanswered, Time);
  // To AskFormat; nullopt: the node does not say. Where `children_run` the format stays as it is.
  void format_answered(const Term& node, std::optional<HashFormat>, bool children_run, Time);
  // To AskMayJoin. Error: no, and why.
  // Asks at once whether this member can run what the others run.
  void ask_guard(Time);
  void guard_answered(const Result<bool>& may_join, Time);
  // A BEAM that would join places by this format. Taken where no other member is up and no child
  // runs: nobody disagrees then.
  void take_format(HashFormat, bool children_run);
  // The format of the node that supervisors are read from.
  void hint_format(HashFormat, Time);
  // All whom --join means by now. Others can find this member where it is among them: only then may
  // it start a ring of its own.
  void looked_up(std::vector<Term> members, Time);
  // As del_node, but also in a minority.
  void remove_member(const Term& node, Time);
  // Drops the names of members that are down. Their nodes may join again.
  void forget_departed(const std::vector<Term>& names, Time);
  void majority_is(Majority majority) {
    if (me_.phase != Phase::gone) records_.majority_is(majority);
  }
  void partitions_are(PartitionPolicy policy) {
    if (me_.phase != Phase::gone) records_.partitions_are(policy);
  }
  void exclude(Exclusion exclusion) {
    if (me_.phase != Phase::gone) records_.exclude(std::move(exclusion));
  }
  // Starts a ring of its own, unless it has found one.
  void found(Time);
  // Whether every up member is one of ours, and no other member is known for a legacy one.
  void all_are_ours(bool yes) { forgetting_.all_are_ours(yes); }
  // The view no longer holds this member, the others still do: hand children over. finish_leave()
  // then tells the others. yes: leave node_set too, and remove the ring file.
  enum class Forget : bool { no, yes };
  void begin_leave(Forget, Time);
  void finish_leave(Time);
  void timeout(Time);

  // ---- outputs ----
  membership::Effects take_effects();
  std::optional<Instant> next_timeout() const;

  // ---- looking ----
  using Phase = MemberPhase;
  Phase phase() const { return me_.phase; }
  bool takes_part() const { return me_.takes_part(); }
  bool has_departed(const Term& name) const {
    return forgetting_.has_departed(name) || me_.has_departed(name);
  }
  const LwwSet& node_set() const { return me_.nodes; }
  const LwwSet& up_set() const { return me_.up; }
  HashFormat format() const { return hashing_.format(); }
  FormatSource format_source() const { return hashing_.source(); }
  // Members that hash in another format than this one: they place children differently.
  const std::vector<Term>& other_format() const { return hashing_.others(); }

 private:
  // messages, changes of the sets, time
  void handle(ring_message::Reconcile&, Time);
  void handle(const ring_message::AddNode&, Time);
  void handle(const ring_message::DelNode&, Time);
  void handle(const ring_message::GetSet&, Time);
  void handle(const ring_message::UnknownCall&, Time);
  void handle(const ring_message::Ack&, Time);
  // Before a merge. False: the ring would hold too many names.
  bool may_merge(const RingSets& theirs, const std::string& what, Time);
  void refuse_input(const std::string& line, Time);
  // True: a member has come or gone.
  bool sets_changed(const std::string& why, Time);
  void sets_change_soon(const std::string& why, Time);  // in a great ring after kChangesPause
  void record_changes(Time);                            // that time has come
  void meet_new_members(const std::vector<Term>& before, Time);
  void doubt_self_when_late(Time);
  void gossip_round(Time);
  void probe(Time);
  void ask_silent_legacy_member(Time);
  void put_self_back(Time);
  bool may_put_back(Time time) const { return put_back_paid_ <= time.now + kPutBackAhead; }
  void note_put_back(Time);
  void forget(const Term& name);
  void forget_old_names(Time);
  void drop_forgotten(ring_message::Reconcile&, Time);

  // asking, guarding, entering
  bool joins() const { return config_.looks_up || !config_.join.empty(); }
  bool may_start_alone() const;
  bool obeys_earlier_removal() const;
  bool is_removed() const {
    return me_.nodes.contains(me_.self) && !me_.nodes.is_member(me_.self) &&
           !me_.has_departed(me_.self);
  }
  void begin_asking(Time);
  void ask_candidates(Time);
  void ask_sets(const Term& node);
  void candidate_answered(const Term& node, RingSet, const Term& answer, Time);
  void candidate_question_over(const Term& node, Time);
  void start_if_alone(Time);
  void start_alone(const std::string& why, Time);
  void note_earlier_life(const LwwSet& nodes);
  void found_contact(const Term& node, Time);
  void lost_contact(const std::string& why, Time);
  void ask_format(const Term& node);
  void offer_format(const Term& node, const std::string& disagreement);
  void enter_when_allowed(Time);
  void enter(Time);
  void knock(Time);
  void confirmed(const LwwSet* up, Time);
  void become_member(const std::string& why, Time);
  void refuse(const std::string& why, Time);

  // standing aside, being removed
  void stand_aside(const std::string& why, Time);
  void come_back(Time);
  void merge_aside(const RingSets& theirs, Time);
  void check_removed(Time);
  void tell_removed(const std::string& why);

  MembershipConfig config_;  // without its sets
  MemberState me_;
  Evidence evidence_;
  Gossip gossip_;
  Verdicts verdicts_;
  HashAgreement hashing_;
  RingRecords records_;
  Forgetting forgetting_;
  Candidates candidates_;

  bool can_be_found_ = false;  // whom it could join know of it by the same list
  Term contact_;               // guarding, entering: whom this member goes in by
  bool guard_passed_ = false;  // guarding: the guard said yes
  std::string disagreement_;   // guarding: why not, unless the member takes the format offered
  bool named_before_ = false;  // the ring names this member, which remembers nothing of it
  bool confirming_ = false;    // entering: acked, and asked who else is up by now
  Duration knock_back_off_ = kFirstBackOff;
  // AskMayJoin is under way; the members have changed since.
  bool guard_asked_ = false, guard_stale_ = false;
  bool removed_told_ = false;
  Forget forget_ = Forget::no;
  std::string soon_why_;  // what MemberState::record_at is for
  // Until then it has put itself back once in each kRetryPause.
  Instant put_back_paid_{};
  // When a legacy member last gossiped to this one or was asked, or else when this one settled.
  Instant legacy_contact_at_{};
  int bad_inputs_ = 0;
  Instant bad_inputs_since_;

  // Timers; nullopt: not running.
  std::optional<Instant> knock_at_, gossip_at_, probe_at_, guard_at_, put_back_at_, removed_at_;
};

}  // namespace supervisorring
