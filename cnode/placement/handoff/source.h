// Source: the half of a handoff that the child's holder runs, for the children of one supervisor.
//
// A handoff passes through these phases, in one of three orders:
//
//   start_first   offered, pausing, transferring, ready, committing, retiring
//   pause_first   pausing, offered, transferring, ready, committing, retiring
//   stop_first    asking, pausing, stopping, offered, ready, committing, retiring
//
// Unless the user has chosen, a plain child begins with `inspecting`. It stops first if nothing can
// carry its state, since it may save that in terminate, or hold a name that its successor needs.
//
// pause_first is for a child with checkpoints, which its new instance reads when it starts. If the
// target runs the child already, the handoff becomes a merge. The target may be this member, which
// replaces an instance by a fresh one.
//
// In a merge that no conflict function settles, the state with the longer history survives. If that
// is the source's and migrate does not carry it, the target's instance gives way to a later move.
//
// A C++ instance may be offered before its pause even under pause_first, so that it serves during a
// slow setup. That candidate is kept only if it is held, since it then reads no checkpoint.
//
// A server on demand that turns out to be idle goes from `pausing` to `passivating`, and that is
// all: its state is in the store, and its next request activates it at its owner. Any other goes on
// in its order, which activates it at the target, or leaves it here if that fails.
//
// A server that turns out to owe deferred replies is resumed, since they may depend on further
// requests. It serves in the phase `awaiting_replies`, and is paused again when it owes none or its
// time is over.
//
// A large state is sent in pieces between `ready` and `committing`, in the phase `sending`.
//
// Only so many children are paused at once. The others wait in the phase `queued`, which comes
// before `pausing`, and go on serving requests.
//
// Invariants:
//   - The state is read after the last request that the old instance serves. If a caller with its
//     pid gets in during the transfer, the candidate is discarded and another one is started.
//   - This member is the holder until it sends `commit`, and a failure resumes its instance.
//   - While it is `committing`, nobody here knows the holder. No timeout ends that phase, only the
//     target's answer or its removal from the view.
//
// A server with deferred replies is paused for up to half a second at each attempt. One whose
// deferred calls always overlap uses up its time, and the log names it. A call that arrives just as
// an idle server is passivated gets only half a second.
//
// This is a sans-IO state machine. It appends to the effects that it is given.
#pragma once

#include <deque>
#include <ranges>
#include <string>
#include <unordered_map>
#include <unordered_set>

#include "otp/util/ordered_table.h"
#include "placement/handoff/pause_window.h"
#include "placement/handoff/protocol.h"
#include "storage/interface/saved_states.h"

namespace supervisorring::handoff {

// No further state is sent to a member while this many bytes wait for its answer. It is below the
// backlog at which a connection stops reading.
inline constexpr std::size_t kMaxBytesInFlight = 4u << 20;
// Handoffs proceed in waves, so that their steps share messages. The next wave begins when half of
// the last one is done, or after this time, so that slow handoffs hold up no others.
inline constexpr Duration kWaveInterval = std::chrono::milliseconds(50);
// A child that is called by its pid without a break is handed off at this attempt all the same.
inline constexpr int kMaxTransfers = 4;

// A stopped child that starts on neither member is tried here at this interval, with its state.
inline constexpr Duration kRestartInterval = std::chrono::milliseconds(500);
inline constexpr Duration kRestartTimeout = std::chrono::seconds(60);

enum class Order : std::uint8_t { start_first, pause_first, stop_first };
enum class Purpose : std::uint8_t {
  move,
  merge,   // the target's instance stays
  replay,  // this instance stays, and merges a saved state that no instance has any more
};
// Only a current member can discard a candidate and start another. A legacy one keeps it.
enum class Peer : std::uint8_t { current, legacy };

struct Plan {
  Term id, spec;
  Instance instance;
  Term target;
  Order order = Order::start_first;
  Purpose purpose = Purpose::move;
  Peer peer = Peer::current;
  bool beside_beam = false;  // this member is a BEAM, where even a C++ child has migrate/3
  bool may_passivate = false;
  bool on_demand = false;  // the child is a server, which has all its state in the store
  bool serves_during_setup = false;
  // An instance that was stopped to get a new spec restarts with this one if that fails.
  std::optional<Term> former_spec = {};
  bool is_fallback = false;     // as in Offer
  bool may_stop_first = false;  // in place of `order`, if nothing can carry its state
};

struct Outcome {
  Term id, target;
  Purpose purpose;
  Duration took;
  std::optional<std::string> failure;
  bool transient = false;     // the target was only not ready, or things have changed
  bool passivated = false;    // the target has not heard of it
  bool cut_replies = false;   // the server has moved with deferred replies open
  bool is_undefined = false;  // the target's code lacks this static child
  bool is_fallback = false;   // as in its plan
  bool is_refused = false;    // its start has failed on the target
  bool on_demand = false;     // as in its plan
  Term declined = {};         // the Reason of the owner's {declined, Reason}, or []
};

class Source {
 public:
  Source(Term self, Number first, Effects& effects)
      : self_(std::move(self)), next_(first), effects_(effects) {}

  void set_migrate_timeout(Duration timeout) { migrate_timeout_ = timeout; }
  void set_saved_states(SavedStates* saved) { saved_ = saved; }
  PauseWindow& window() { return window_; }
  const PauseWindow& window() const { return window_; }
  // No server waits for its deferred replies beyond this time.
  void limit_reply_waits(Instant until) { reply_waits_end_ = until; }

  // ---- inputs --------------------------------------------------------------------------------
  // REQUIRES: the child has no handoff here.
  void begin(Plan, Instant now);
  // Takes up what the previous port program has recorded.
  void take_over(const Term& id, const Term& record, Instant now);
  void received(const Term& node, const Message&, Instant now);
  void done(const Ticket&, const Done&, Instant now);
  // Does nothing once the handoff is_past_return().
  void cancel(const Term& id, const std::string& why, Instant now);
  // The instance in the supervisor's table is this one now, or none.
  void instance_is(const Term& id, const Term& pid, Instant now);
  // Messages to or from the node may have been lost.
  void interrupted(const Term& node, Instant now);
  void repeat_commits(const Term& node);
  // The node holds nothing any more.
  void lost(const Term& node, Instant now);
  // This member holds nothing any more.
  void abandon_all(const std::string& why, Instant now);
  // Nobody is left to answer the commands.
  void forget_all();
  // Lets queued handoffs go on, if a wave is due.
  void admit_queued(Instant now);
  void timeout(Instant now);

  // ---- outputs -------------------------------------------------------------------------------
  std::vector<Outcome> take_outcomes();

  std::size_t size() const { return handoffs_.size(); }
  // Leaves out the servers that await their replies, which must not hold up other handoffs.
  std::size_t under_way() const { return size() - awaiting_replies_.size(); }
  auto ids() const { return std::views::keys(handoffs_); }
  bool contains(const Term& id) const { return handoffs_.contains(id); }
  // Returns the targets of the handoffs that are committing.
  std::vector<Term> undecided() const;
  // Counts the handoffs that began after that time, up to `limit`.
  std::size_t begun_since(Instant, std::size_t limit) const;
  std::string doing(const Term& id) const;  // for people; empty if there is no handoff

  // REQUIRES of these: contains(id).
  const Term& target(const Term& id) const { return handoffs_.at(id).plan.target; }
  bool holds(const Term& id) const { return handoffs_.at(id).phase != Phase::retiring; }
  bool is_paused(const Term& id) const { return handoffs_.at(id).paused; }
  bool has_stopped(const Term& id) const { return handoffs_.at(id).stopped; }
  bool passivates(const Term& id) const { return handoffs_.at(id).phase == Phase::passivating; }
  bool is_past_return(const Term& id) const;

 private:
  enum class Phase : std::uint8_t {
    inspecting,
    asking,
    offered,
    queued,
    awaiting_replies,
    pausing,
    stopping,
    stranded,  // it was stopped, and did not start again here either
    transferring,
    ready,
    sending,
    committing,
    retiring,
    passivating,
  };
  struct Handoff {
    Plan plan;
    Instant began;
    Number number = {};
    Phase phase = Phase::offered;
    std::optional<Instant> deadline = {};
    std::optional<Instant> admitted = {};  // since then it counts as paused
    std::size_t crowd = 0;                 // so many were paused by then
    std::optional<Instant> replies_awaited_since = {};
    bool paused = false, stopped = false;
    bool has_repeated_offer = false;  // and the target has not answered that
    bool owes_replies = false;        // as of its last pause
    bool interrupted = false;         // while it was stopping or passivating
    std::optional<Instance> there = {};
    Term lineage_there = {};  // in a merge
    // The histories of both instances began then. That of this one is known from its pause on.
    std::optional<Instant> since = {}, since_there = {};
    History history = {};       // as the commit gives it
    bool outranks = false;      // likewise
    bool leaves_state = false;  // as of its last transfer
    Revision revision = {};     // of the saved state, when the candidate was asked for
    int transfers = 0;
    Callback callback = Callback::none;
    bool yields = false;  // in a merge: the target's saved state includes this one's
    Term state = {}, claim = {};
    std::size_t bytes = 0;
    std::size_t sent = 0;                // the bytes that have gone in pieces
    std::optional<Outcome> failed = {};  // set while the child is restarted here, under stop_first
  };

  void handle_started(Handoff&, const Started&, Instant now);
  void handle_running(Handoff&, const Running&, Instant now);
  void handle_refused(Handoff&, const Term& why, Instant now);
  void handle_taken(Handoff&, const Taken&);
  void report_state_left_behind(const Handoff&);
  void transferred(Handoff&, const Done&, Instant now);

  void start(Handoff&, Instant now);
  void advance(Handoff&, Instant now);
  bool admit_or_queue(Handoff&, Instant now);
  void admit(Handoff&, Instant now);
  bool may_await_replies(const Handoff&, Instant now) const;
  void await_replies(Handoff&, Instant now);
  void end_reply_wait(Handoff&);
  void offer(Handoff&, Intent, Instant now);
  void send_offer(const Handoff&, Intent);
  void repeat_offers(Instant now);
  void offer_anew(Handoff&, Instant now);
  void transfer(Handoff&, Instant now);
  static bool knows_histories(const Handoff&);
  bool outranks(const Handoff&) const;
  void await_commit(Handoff&, Instant now);
  void commit_ready();
  void read_piece(Handoff&);
  void send_piece(Handoff&, const Term& bytes, Instant now);
  void commit(Handoff&);
  void send_commit(const Handoff&);
  void leave_commit(Handoff&);
  void fail(Handoff&, std::string why, bool transient, Instant now);
  void finish(Handoff&, Instant now);
  void resume(const Handoff&);

  void command(Handoff&, Phase, Verb);
  void send(const Handoff&, Step);
  Number new_number();
  template <class Predicate>
  std::vector<Term> ids_where(Predicate) const;

  const Term self_;
  Number next_;
  Effects& effects_;
  SavedStates* saved_ = &no_saved_states();
  Duration migrate_timeout_ = default_options().migrate_timeout;
  OrderedTable<Term, Handoff> handoffs_;                   // by child id, the oldest first
  std::deque<Term> queued_;                                // ids that wait for room to pause
  std::deque<Term> ready_;                                 // ids that wait for room to commit
  std::unordered_map<Term, std::size_t> bytes_in_flight_;  // by target
  std::unordered_set<Term> awaiting_replies_;              // the ids in that phase
  Instant reply_waits_end_ = Instant::max();
  PauseWindow window_;
  std::size_t admitted_ = 0;
  Instant admitted_at_{};
  std::vector<Outcome> outcomes_;
};

}  // namespace supervisorring::handoff
