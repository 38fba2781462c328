// Supervisor: decides for one local supervisor when a child is started, restarted and ended.
//
// Follows OTP 25's supervisor, answer for answer, without simple_one_for_one. One thing differs:
// while a child starts or stops, only requests for that child wait, not all. Inputs are calls with
// the time; after each, take_effects() says what is to be done. Group restarts:
// supervisor.cpp, which also describes backoff.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <variant>
#include <vector>

#include <unordered_set>
#include "otp/supervisor/child_spec.h"
#include "otp/supervisor/crash_loops.h"
#include "otp/supervisor/intensity.h"
#include "otp/supervisor/recent_changes.h"
#include "otp/util/hash_index.h"
#include "otp/util/seq_table.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

// Of one supervisor, for children that start or stop; 1,000 members' worth of 100
inline constexpr std::size_t kMaxWaitingCalls = 100'000;

using CallId = std::uint64_t;      // chosen by the driver: whose call it was
using StartToken = std::uint64_t;  // one attempt to start one child

// Start the child; answered by started() or start_failed() with the same token, once, at any later
// time. `replaces`: the pid of the child's last
// incarnation, or []. `call`: on whose behalf, 0 for none. `place`: in the supervisor's table; the
// oldest child's is the smallest.
struct SupStart {
  StartToken token;
  SharedSpec spec;
  Term replaces;
  CallId call = 0;
  std::uint64_t place = 0;
};
// The child of that start is not wanted any more: answer within its shutdown time, either way.
struct SupAbandon {
  StartToken token;
  SharedSpec spec;
};
// Send the child an exit signal; answered by exited().
struct SupExitChild {
  Term pid;
  Term reason;
};
// A transient child has ended normally, or a temporary one has ended: it is not to run again, here
// or elsewhere.
struct SupEndedForGood {
  Term id;
};
// The child has exceeded a restart intensity, and waits for `delay`. Without one, the supervisor
// gives up because of it.
struct SupFailing {
  Term id, reason;
  std::optional<Duration> delay;
};
struct SupReply {
  CallId call;
  Term value;
  // If the first start of a child has failed, this is the Reason of {error, {Reason, Child}}.
  std::optional<Term> start_failure = {};
};
struct SupReport {
  enum class Level { notice, error } level;
  std::string text;
};
// The last effect: no child runs any more; the supervisor ends with `reason`. auto_shutdown: since
// its significant children have ended.
enum class SupEndCause : std::uint8_t { stopped, gave_up, auto_shutdown };
struct SupEnd {
  Term reason;
  SupEndCause cause = SupEndCause::stopped;
};

using SupEffect = std::variant<SupStart, SupAbandon, SupExitChild, SupEndedForGood, SupFailing,
                               SupReply, SupReport, SupEnd>;

class Supervisor {
 public:
  enum class ChildState : std::uint8_t { down, starting, running, restarting, stopping };
  // A child as others may see it.
  struct View {
    const ChildSpec& spec;
    const SharedSpec& shared_spec;  // the same
    ChildState state;
    const Term& pid;  // running, stopping: its pid
    std::uint64_t place;
    // running: when the first of the instances started whose state this one has
    Instant history_since = {};
  };

  Supervisor(Term name, SupervisorFlags flags);

  // The children go on, and their restarts are counted anew.
  void set_flags(const SupervisorFlags& flags);
  // Names the children that back off although the flags say to escalate.
  void set_backs_off(SharedFunction<bool(const Term& id, Instant now)> backs_off) {
    backs_off_ = std::move(backs_off);
  }
  // No child comes back from its backoff while this many are starting.
  void limit_starts(std::size_t most) { max_starts_ = most; }

  // ---- inputs -----------------------------------------------------------------------------------
  // One of OTP's supervisor calls. Answered by one SupReply, unless the supervisor ends first.
  // {start_new_child, Spec} is {start_child, Spec} within `max_children`. A caller that has
  // parsed that Spec passes the result as `parsed`.
  void call(CallId, const Term& request, Instant now, const SharedSpec& parsed = {});
  // As {start_child, Spec} with a spec that has been checked.
  void start_child(CallId, const SharedSpec& spec, Instant now);
  // `pid`: a pid, or `undefined` when the child's start function answered `ignore`.
  // `info`: of a start function that answered {ok, Pid, Info}.
  void started(StartToken, const Term& pid, Instant now,
               const std::optional<Term>& info = std::nullopt);
  void start_failed(StartToken, const Term& reason, Instant now);
  void exited(const Term& pid, const Term& reason, Instant now);
  // The running child `id` has been moved to another member: it is forgotten, its pid is of no
  // interest from here on.
  void moved_away(const Term& id, Instant now);
  // The running child has been started elsewhere than here, and takes that place in the table.
  // REQUIRES: the id is not there yet.
  void adopt(const SharedSpec&, const Term& pid, std::uint64_t place);
  // The running child has the state of an instance whose history began then.
  void set_history(const Term& id, Instant since);
  // Puts a child into backoff that is down, or is not in the table yet.
  void adopt_failing(const SharedSpec&, const Term& reason, Instant now);
  // If its first start, which is under way, fails, the child stays in the table as terminated.
  void keep_if_start_fails(const Term& id);
  std::uint64_t reserve_place() { return next_seq_++; }
  StartToken reserve_token() { return next_token_++; }
  // While a child is being handed off, it is forgotten where it would be restarted.
  void set_handing_off(const Term& pid, bool is) {
    if (!is) handing_off_.erase(pid);
    else if (find_by_pid(pid)) handing_off_.insert(pid);
  }
  bool is_handing_off(const Term& pid) const { return handing_off_.contains(pid); }
  // The store has refused a request of the child. If it fails next, that is not counted against the
  // restart intensity.
  void set_excused(const Term& id, bool is) {
    if (!is) excused_.erase(id);
    else if (find_item(id)) excused_.insert(id);
  }
  // The running child of that pid is to end and stay down, as by terminate_child. False: there is
  // none.
  bool end_child(const Term& pid, Instant now);
  void timeout(Instant now);
  // This member did not run for `lost`, which therefore counts toward no shutdown timeout.
  void was_paused(Duration lost);
  bool has_shutdown_timeouts() const { return !kill_times_.empty(); }
  // Ends all children, the newest first, then itself with `reason`.
  void stop(const Term& reason, Instant now);

  // ---- taking over from a predecessor (beside a BEAM), before any call
  // ---------------------------- REQUIRES of each: the id is not there yet.
  enum class Takeover : std::uint8_t {
    terminated,
    running,
    stopping,
    starting,
    restarting,
    to_restart
  };
  // running, stopping (whose end is asked for again): `pid`. starting, restarting: `token` is
  // answered as any other; restarting without a token is tried by taken_over(). to_restart: a
  // member of a group restart that had not ended, `pid` or `token`. `place`: as its SupStart had
  // it; one that is taken, or 0, is the last.
  void take_over(Takeover, const SharedSpec& spec, const Term& pid, StartToken token,
                 std::uint64_t place, Instant now);
  // After the last of them: restarts that a predecessor had begun go on, or its end.
  void taken_over(Instant now, SupEndCause ending = SupEndCause::stopped);
  // The tokens of starts from here on are above this.
  void tokens_above(StartToken token) { next_token_ = token + 1; }
  void take_over_history(const RestartIntensity::History& restarts) {
    intensity_.take_over(restarts);
  }
  // A call is made again for a child whose start is under way on its behalf: answered when that
  // ends. False: it is not under way.
  bool adopt_call(CallId, const Term& id);
  // Ids whose place in the table changed since the last time; empty unless they are tracked. True
  // in `restarts`: so did the history.
  void track_changes() { tracks_ = true; }
  struct Changes {
    std::vector<Term> ids;
    bool restarts = false;
  };
  Changes take_changes() { return std::exchange(changes_, {}); }
  const RestartIntensity& intensity() const { return intensity_; }

  // The same, the latest only, for who looks at the table now and then.
  const RecentChanges& recent_changes() const { return recent_; }

  // ---- outputs ----------------------------------------------------------------------------------
  std::vector<SupEffect> take_effects();
  std::optional<Instant> next_timeout() const;

  // ---- looking ----------------------------------------------------------------------------------
  const Term& name() const { return name_; }
  const SupervisorFlags& flags() const { return flags_; }
  bool stopping() const { return stop_reason_.has_value(); }
  SupEndCause end_cause() const { return cause_; }
  std::optional<View> find(const Term& id) const;
  std::optional<Term> id_of(const Term& pid) const;  // of a running or stopping child
  // A member of a group restart that has not ended yet.
  bool is_to_restart(const Term& id) const;
  // It is in backoff, and no start is under way.
  bool awaits_attempt(const Term& id) const;
  std::optional<FailingChild> failing(const Term& id) const;
  std::vector<FailingChild> failing() const { return loops_.all(); }
  std::size_t size() const { return children_.size(); }
  std::size_t active() const { return by_pid_.size(); }
  std::size_t starting() const { return by_token_.size(); }  // or restarting
  // Tells whether a child that is no server on demand has ever run in this table.
  bool has_run_plain_child() const { return has_run_plain_child_; }
  // Newest first, as which_children lists them.
  void for_each(const SharedFunction<void(const View&)>&) const;
  // Visits about `count` children, which are spread over the table. `round` varies the choice.
  void for_some(std::size_t count, std::size_t round,
                const SharedFunction<void(const View&)>&) const;
  Term which_children() const;
  std::optional<Term> which_child(const Term& id) const;  // its element of that list
  Term count_children() const;                            // OTP's proplist

 private:
  enum class StartKind : std::uint8_t { first, restart, on_call };
  void changed(const Term& id);
  // spec: none but for start_child
  struct Waiting {
    CallId call;
    Term request;
    SharedSpec spec;
  };
  // What there is of a child only while it starts, restarts or stops.
  struct Busy {
    StartToken token = 0;            // of the attempt under way; 0: none
    CallId call = 0;                 // whom the start or stop answers, if `answer`
    std::optional<Instant> kill_at;  // while stopping
    std::vector<Waiting> waiting;
    StartKind start_kind = StartKind::first;
    bool answer = false;
    bool abandoned = false;
    std::uint8_t suspicions = 0;  // deaths of its worker process during this start
  };
  struct Child {
    SharedSpec spec;
    Term pid;                    // of its process, or of the last one that it had
    std::unique_ptr<Busy> busy;  // may be null; make_busy()
    ChildState state = ChildState::down;
    std::int64_t history_since_ms : 56 = 0;  // It fills the padding.

    void set_history(Instant since) {
      history_since_ms = since.time_since_epoch() / std::chrono::milliseconds(1);
    }
    StartToken token() const { return busy ? busy->token : 0; }
    // It is not in the table yet, for who asks.
    bool starts_first() const {
      return state == ChildState::starting && busy->start_kind == StartKind::first;
    }
    bool has_process() const {
      return state == ChildState::running || state == ChildState::stopping;
    }
  };
  using Seq = std::uint64_t;
  using Children = SeqTable<Child>;

  void handle_start_child(CallId, const Term& request, SharedSpec, Instant now);
  bool is_full() const;
  void handle_terminate_child(CallId, const Term& request, Instant now);
  void handle_restart_child(CallId, const Term& request);
  void handle_delete_child(CallId, const Term& request, Instant now);
  void handle_get_childspec(CallId, const Term& request);
  // For a child that is down. Null: the request waits, or has been answered.
  Children::Item* find_down(CallId, const Term& request);
  // true: the child is busy and the request waits
  bool wait_for_child(CallId, const Term& id, const Term& request);

  Children::Item* find_item(const Term& id);  // null: none
  const Children::Item* find_item(const Term& id) const;
  Children::Item* find_by_pid(const Term& pid);  // null: none
  const Children::Item* find_by_pid(const Term& pid) const;
  Child* find_child(const Term& id);
  Child& add_child(Seq, const SharedSpec& spec);
  static Busy& make_busy(Child&);
  static Term listed(const Child&);
  static View view_of(const Children::Item&);
  void erase_child(Seq);
  void give_pid(Seq, Child&, const Term& pid);
  void wait(Child&, Waiting);
  std::vector<Waiting> take_waiting(Child&);
  void answer_terminated(Child&);
  static void answer_by(Child&, CallId);
  void attempt(Seq, Child&, StartKind);
  bool loss_recurs(Seq, const Child&, const Term& reason, Instant now);
  bool repeats_start(Seq, Child&, const Term& reason, Instant now);
  void restart_lost(Seq, Child&, const Term& reason, bool was_handing_off, Instant now);
  void restart(Seq, Child&, const Term& reason, Instant now);
  void give_up(Child&, const Term& reason, Instant now);
  void end(const Term& reason, SupEndCause cause, Instant now);
  bool counts_alone(Seq, const Child&, Instant now) const;
  // Counts the failure if the child counts alone. True: it waits for its next attempt.
  bool back_off(Seq, Child&, const Term& reason, CrashLoops::Failed, Instant now);
  void await_attempt(Seq, Child&);
  bool awaits_attempt(Seq, const Child&) const;
  bool has_room_for_attempt() const;
  void attempt_due(Instant now);
  void restart_group(Seq failed, Instant now);
  void await_turn(Seq, Child&);
  void go_on_with_group(Instant now);
  void ended_in_group(Seq, Child&, const Term& reason, Instant now);
  void others_stay_down(Seq failed);
  void leave_group(Seq);
  void child_ended_for_good(Seq, Child&, Instant now);
  void check_auto_shutdown(bool significant, Instant now);
  void begin_stopping(Seq, Child&, Instant now);
  void stopped(Seq, Child&, const Term& reason, Instant now);
  void forget_pid(Seq, Child&);
  // OTP's del_child: a temporary child is forgotten, another is down
  void clear(Seq, Child&);
  void forget(Seq, const Term& id, Instant now);
  void run_waiting(const Term& id, Instant now);
  void run_all(std::vector<Waiting>, Instant now);
  void continue_stop(Instant now);
  void report_error(std::string_view what, const Child&, const Term& reason);
  void report_shutdown(const Child&, const Term& reason);
  void reply(CallId call, Term value);

  const Term name_;
  SupervisorFlags flags_;
  RestartIntensity intensity_;
  CrashLoops loops_;
  SharedFunction<bool(const Term& id, Instant now)> backs_off_;
  std::size_t max_starts_ = SIZE_MAX;
  Children children_;  // in the order of their start
  HashIndex by_id_;    // invariant: one entry for each of children_
  HashIndex by_pid_;   // invariant: one for each child that runs or stops
  std::unordered_map<StartToken, Seq> by_token_;  // invariant: one for each attempt under way
  std::set<std::pair<Instant, Seq>> kill_times_;  // invariant: one for each child with kill_at
  Seq next_seq_ = 1;
  StartToken next_token_ = 1;
  std::size_t waiting_ = 0;
  std::unordered_set<Term> handing_off_;  // pids
  std::unordered_set<Term> excused_;      // ids
  // A group restart: no member is in both. Empty when the supervisor stops.
  std::set<Seq> group_stops_;  // members that have not ended; the newest is next
  // Members that wait for their turn, or (the first) start; none starts before the others have
  // ended
  std::set<Seq> group_starts_;
  std::optional<Term> stop_reason_;
  SupEndCause cause_ = SupEndCause::stopped;
  bool ended_ = false;
  bool has_run_plain_child_ = false;
  bool tracks_ = false;
  Changes changes_;
  RecentChanges recent_;
  std::vector<SupEffect> effects_;
};

}  // namespace supervisorring
