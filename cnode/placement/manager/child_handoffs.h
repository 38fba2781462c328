// ChildHandoffs: decides how a child is handed off, which offers this member accepts, and what
// follows from the outcome. placement/handoff/ has the steps of one handoff.
//
// ChildManager says which children belong elsewhere, and places each child whose handoff has ended.
// No input has effects before the manager's next call of pump().
#pragma once

#include <string>
#include <vector>

#include "otp/util/shared_function.h"
#include "placement/manager/declarations.h"
#include "placement/manager/endings.h"
#include "placement/manager/handoff_schedule.h"
#include "placement/manager/refusals.h"

namespace supervisorring {

// What the manager is doing with a child. Where several apply, the first counts.
enum class ChildActivity : std::uint8_t {
  moving_out,
  moving_in,
  ending,
  passivating,
  starting,
  idle
};

class ChildHandoffs {
 public:
  struct Parts {
    const LocalStatus& status;
    const MembersView& members;
    KnownChildren& children;
    NamedChildren& names;
    OpenHandoffs& open;
    Endings& endings;
    ChildStarts& starts;
    Retries& retries;
    Holders& holders;
    Declarations& declarations;
    Fallbacks& fallbacks;
    SavedStates* const& saved;
    ChildEffects& effects;
  };
  explicit ChildHandoffs(const Parts& parts) : parts_(parts) {}

  // Tells which children are C++ objects here. By default all are.
  using IsNative = SharedFunction<bool(const ChildSpec&, const Term& pid)>;
  void set_native(IsNative native) { native_ = std::move(native); }
  // Tells which C++ instances took long to set up.
  void set_heavy(SharedFunction<bool(const Term& pid)> is_heavy) {
    is_heavy_ = std::move(is_heavy);
  }

  // Tells which members can take a child in place of its owner. By default none can.
  void set_fallback(SharedFunction<bool(const Term& node)> can) { can_fall_back_ = std::move(can); }

  // ---- inputs -----------------------------------------------------------------------------------
  void deliver(const Term& node, const handoff::Message&, Instant now);
  void done(const handoff::Ticket&, const handoff::Done&, Instant now);
  void supervisor_ended(Instant now);
  // This member holds nothing any more.
  void abandon_all(const std::string& why, Instant now);
  void peer_gone(const Term& node, Instant now);
  void peer_reconnected(const Term& node, Instant now);
  void peer_lost(const Term& node, Instant now);
  void view_activated(const NodeSet& runners, Instant now);
  void views_ended(Instant now);
  // Lets the children that have arrived serve requests, without waiting for their sources.
  void open_arrivals();
  void claim_lost(const Term& id, Instant now);

  // Returns a plain child that runs elsewhere and has failed to start here, unless this member has
  // started another one.
  std::optional<Term> refused_child() const;

  // ---- progress ---------------------------------------------------------------------------------
  struct Progress {
    std::vector<handoff::Outcome> outcomes;
    std::vector<handoff::Target::Arrival> arrivals;
    bool is_made = false;  // Another call may then make more.
  };
  // Passes on what both halves of the state machine have produced, and returns what has ended.
  Progress pump(Instant now);
  // Begins the reviews and moves whose turn it is.
  void begin_due(Instant now);

  handoff::Source& source() { return out_; }
  HandoffSchedule& schedule() { return schedule_; }
  const HandoffSchedule& schedule() const { return schedule_; }
  const OpenHandoffs& open() const { return parts_.open; }
  // Returns the times of the moves away from here, since the program has started.
  const Durations& durations() const { return durations_; }

 private:
  const Supervisor* local() const { return parts_.children.local(); }
  const Term& self() const { return parts_.members.self(); }
  ChildActivity activity(const Term& id) const;
  bool may_hand_off(const Term& id) const;

  void begin_moves(Instant now);
  Term target_of(const Term& id, const Term& owner) const;
  bool is_fallback(const Term& id, const Term& target) const;
  void hand_off(const Term& id, const Term& target, Instant now);
  void begin_handoff(const Term& id, const Term& target, handoff::Purpose, Instant now);
  // Returns nullopt for a child that only a handoff can move. REQUIRES: it runs here.
  std::optional<ActivationTrials::Subject> trial_for(const Term& id, const Term& target) const;
  void conclude(const handoff::Outcome&, Instant now);
  void conclude_success(const handoff::Outcome&, Instant now);
  void conclude_failure(const handoff::Outcome&, bool is_stale, Instant now);
  void keep_declined(const handoff::Outcome&, Instant now);
  void drop_undefined(const handoff::Outcome&);
  void conclude_local(const handoff::Outcome&);

  void admit_offers();
  // Returns nullopt for a static child that this member does not know.
  std::optional<Term> spec_for(const handoff::Target::Offered&) const;
  void admit(const handoff::Target::Offered&);
  void admit_as_fallback(const handoff::Target::Offered&);
  void admit_merge(const handoff::Target::Offered&, const Term& pid);
  Term objection_to_commit(const Term& source, const Term& id);
  bool is_server(const Term& id) const;
  void conclude(const handoff::Target::Arrival&);

  void review_instance(const Term& id, Instant now);
  bool is_redefined(const Term& id) const;
  // REQUIRES: is_redefined(), which happens only on a C node.
  void follow_definition(const Term& id, Instant now);

  const Parts parts_;
  handoff::Source& out_ = parts_.open.out;
  handoff::Target& in_ = parts_.open.in;
  HandoffSchedule schedule_{parts_.members, out_, parts_.starts.limit()};
  Refusals refusals_;                      // by the other members
  std::unordered_set<Term> refused_here_;  // until a plain child has started here
  IsNative native_;
  SharedFunction<bool(const Term& pid)> is_heavy_;
  SharedFunction<bool(const Term& node)> can_fall_back_;
  // For each child that is offered to this member as a fallback, the view of that offer.
  std::unordered_map<Term, ViewNumber> fallback_views_;
  bool has_passed_on_ = false;  // A fallback holds a child, and its owner does not know that.
  Durations durations_;
};

}  // namespace supervisorring
