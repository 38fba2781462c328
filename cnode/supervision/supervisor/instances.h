// Instances: executes the commands of a handoff (placement/handoff/protocol.h) for one local
// supervisor.
//
// A C++ child is commanded here, and a BEAM child through the ChildHost. It also keeps the
// candidates, which are outside the supervisor's table until they are adopted. It runs in the local
// supervisor's process, and reports to the child manager.
//
// It decides only one thing: an exit that a handoff or the stop of this member has caused is not
// final, so it deletes neither the child nor its checkpoints.
#pragma once

#include <memory>
#include <optional>
#include <unordered_map>

#include <unordered_set>
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "placement/handoff/protocol.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/supervisors.h"
#include "storage/interface/dropped_states.h"
#include "supervision/supervisor/child_host.h"

namespace supervisorring {

class LocalSup;

// A keeper reports {'$not_final', stop | link, Reason} if it knows that the exit was not the
// child's choice (erl/supervisor/supervisorring_bystanders.erl). This returns the reason itself.
inline const Term& unmarked(const Term& reported) {
  return reported.is_tagged("$not_final", 3) ? reported[2] : reported;
}

class Instances {
 public:
  Instances(LocalSup& local, ChildHost& host, SupervisorState& sup, const MemberSettings& settings,
            const Peers& peers, Store& store, const ChildFaults& faults, DroppedStates& dropped,
            const WorkerRegistry& workers, NativeRuntime& native)
      : local_(local),
        host_(host),
        sup_(sup),
        settings_(settings),
        peers_(peers),
        store_(store),
        faults_(faults),
        dropped_(dropped),
        workers_(workers),
        native_(native) {}

  void execute(ProcessContext&, const handoff::Command&);
  // The BEAM has executed a verb. `ticket` is the term that it was given.
  void host_done(ProcessContext&, const Term& ticket, const Term& result);

  // Returns false if it is not about a candidate.
  bool started(ProcessContext&, StartToken, const Result<Term>& pid);
  // Returns false unless it is a candidate, or a child whose exit must not count as its end.
  bool exited(ProcessContext&, const Term& pid, const Term& reason);
  // An exit signal `shutdown` may be about to reach that C++ instance, for the cause `stop` or
  // `link` (erl/supervisor/supervisorring_bystanders.erl).
  void warn(const Term& pid, const Term& cause, Instant now);
  // The init of a C++ candidate has begun in that process.
  void begun(StartToken, const Term& pid);
  void note_suspended_setup(StartToken);

  std::optional<Term> candidate_of(const Term& pid) const;
  // Returns false unless the child's candidate is being adopted. Then `work` runs once it is the
  // holder, or never.
  bool run_when_adopted(const Term& id, ProcessWork work);
  // Counts the retired C++ instances that still pass answers on.
  std::size_t passing_on() const { return passing_on_; }

 private:
  using Ticket = handoff::Ticket;
  struct Candidate {
    Ticket ticket;
    SharedSpec spec;
    StartToken token;
    bool native;
    bool awaits_state;  // a C++ one that is held until its commit
    Term holder;        // as in the offer
    bool is_from_beam;
    bool has_suspended_setup = false;
    bool found_no_state = false;  // in the store
    Term pid = {};
    std::uint64_t place = 0;  // in the table, from its commit on
    Term lineage = {}, claim = {};
    Instant history_since = {};
    std::vector<ProcessWork> when_adopted = {};
  };

  void run(ProcessContext&, const Ticket&, const handoff::Pause&);
  void run(ProcessContext&, const Ticket&, const handoff::Transfer&);
  void run(ProcessContext&, const Ticket&, const handoff::Stop&);
  void run(ProcessContext&, const Ticket&, const handoff::Resume&);
  void run(ProcessContext&, const Ticket&, const handoff::Retire&);
  void run(ProcessContext&, const Ticket&, const handoff::Absorb&);
  void run(ProcessContext&, const Ticket&, const handoff::AwaitReplies&);
  void run(ProcessContext&, const Ticket&, const handoff::ReadPiece&);
  void run(ProcessContext&, const Ticket&, const handoff::WritePiece&);
  void run(ProcessContext&, const Ticket&, const handoff::Inspect&);
  void paused(ProcessContext&, const Ticket&, handoff::Done);
  void when_paused(ProcessContext&, const Term& pid, ProcessWork then);
  void halt(ProcessContext&, const Ticket&, const Term& pid);
  void transferred_on_beam(ProcessContext&, const Ticket&, handoff::Done);
  void transfer_between_c_nodes(ProcessContext&, const Ticket&, const handoff::Transfer&);
  void ask_for_migrate(ProcessContext&, const ChildSpec&,
                       const std::function<void(ProcessContext&, std::optional<bool>)>& then);
  void absorbed(ProcessContext&, const Ticket&, const handoff::Absorb&, handoff::Callback);
  void call_on_target(ProcessContext&, const Ticket&, const handoff::Transfer&, handoff::Callback);
  void seal_without_callback(ProcessContext&, const Ticket&, const handoff::Transfer&);
  void seal(ProcessContext&, const Ticket&, const Term& pid, NativeSeal, handoff::Done);
  bool is_in_transfer(const Term& pid, const Ticket&) const;
  void not_sealed(ProcessContext&, const Ticket&, const handoff::Done&, const std::string& why);

  void run(ProcessContext&, const Ticket&, const handoff::Passivate&);
  void passivated(ProcessContext&, const Ticket&, const Term& pid);
  void not_passivated(ProcessContext&, const Ticket&, const Term& pid);

  void run(ProcessContext&, const Ticket&, const handoff::Start&);
  void run(ProcessContext&, const Ticket&, const handoff::Adopt&);
  void run(ProcessContext&, const Ticket&, const handoff::Discard&);
  void start_candidate(ProcessContext&, const Ticket&);
  void start_native(ProcessContext&, const Candidate&);
  void hold_unless_migrated(ProcessContext&, const Candidate&);
  void prepare(ProcessContext&, const Candidate&);
  void preview(ProcessContext&, const Candidate&, const ProcessWork& then);
  void release(ProcessContext&, const Ticket&, child_event::Release, const ProcessWork& then);
  void release_stored(ProcessContext&, const Ticket&, child_event::Release::Kind,
                      const ProcessWork& then);
  CallContinuation awaiting_release(const Ticket&, const ProcessWork& then);
  void adopted(ProcessContext&, const Ticket&);
  Candidate* candidate(const Ticket&);
  void forget_candidate(const Term& id);

  bool spare(ProcessContext&, const Term& pid, const Term& reason);

  bool is_native(const Term& id) const;
  void instruct(const Ticket&, const Term& verb);
  void report(ProcessContext&, const Ticket&, handoff::Done);
  void fail(ProcessContext&, const Ticket&, std::string why);
  ChildKey key_of(const Ticket& ticket) const { return {sup_.name, ticket.id}; }

  LocalSup& local_;
  ChildHost& host_;
  SupervisorState& sup_;
  const MemberSettings& settings_;
  const Peers& peers_;
  Store& store_;
  const ChildFaults& faults_;
  DroppedStates& dropped_;
  const WorkerRegistry& workers_;
  NativeRuntime& native_;
  std::unordered_map<Term, Candidate> candidates_;  // by child id
  std::unordered_map<StartToken, Term> starting_;   // their ids
  std::unordered_map<Term, Term> candidate_pids_;   // their ids
  std::unordered_map<Term, Term> halted_;  // C++ instances that were stopped first, by child id
  // The BEAM instances that are stopped first, by pid, unless they are killed on purpose.
  std::unordered_map<Term, ChildKey> terminating_;
  std::unordered_set<Term> paused_;  // the pids of the C++ instances that hold their messages
  // The handoffs that read the state of a paused instance, by its pid.
  std::unordered_map<Term, handoff::Number> transferred_;
  struct Warning {
    Term cause;
    Instant until;
  };
  std::unordered_map<Term, Warning> warned_;  // by pid
  // The kinds of children that have shown a migrate, and a save_state(). Any other is asked again,
  // since a reload may add one.
  std::unordered_set<Term> with_migrate_, with_save_state_;
  std::size_t passing_on_ = 0;
};

}  // namespace supervisorring
