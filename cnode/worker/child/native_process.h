// What a supervisor does with a C++ child: start it, stop it, move it.
//
// Begin with start_native(). End with stop_native(), or with a handoff: the old instance is paused
// and sealed, the new one is started held and released with the state, and the old one forwards
// what still comes.
// Everything is asynchronous: a callback runs once, in the process that asked, unless that has
// ended.
//
// A child has two halves: its process (native_child.h) and its code (child_strand.h).
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "cluster/member/server_write.h"
#include "cluster/member/store_result.h"
#include "otp/node/process.h"
#include "otp/term/durations.h"
#include "otp/util/shared_function.h"
#include "supervisorring/result.h"
#include "supervisorring/worker.h"
#include "worker/child/child_events.h"

namespace supervisorring {

class StrandPool;

// Longer than any run, and still addable to an Instant: the time-out `infinity`.
inline constexpr Duration kForever = std::chrono::hours(24 * 365 * 50);

// The code of a killed child has this long to return. Then it is reported, or its worker process is
// replaced.
inline constexpr Duration kRunawayAfter = std::chrono::seconds(2);

// A child whose callback has run for long, or has not returned although the child is dead.
struct StuckChild {
  Term pid;
  Term name;    // an atom, or []
  Term module;  // the registered module
  Term reason;  // why it died, as the cluster was told, or `running`
  Instant since;
  Term supervisor = {}, id = {};
  std::string callback = {};
  std::int64_t os_pid = 0;  // of the worker process that has the code of a dead child
};

// Which child an instance belongs to. The supervisor is [] for a process that has none.
struct SupervisedChild {
  Term supervisor = {}, id = {};
};

struct ChildSpec;
struct StrandFault;
class RemoteWorkers;

// A candidate's write is answered before it is made.
enum class AsCandidate : bool { no, yes };

// What all C++ children of a node share. It outlives the node's processes, and the pool outlives
// it.
class NativeRuntime {
 public:
  // Saves the state of the child that calls it. `then` runs in the child, and gets what the Store
  // answers.
  using Checkpoint = SharedFunction<void(ProcessContext&, const Term& supervisor, const Term& state,
                                         StoreAnswer then)>;
  void set_checkpoint(Checkpoint);  // before the first child starts
  // The same. It saves the encoded record of a server on demand, with the edits of its side rows.
  using Committed = SharedFunction<void(ProcessContext&, const StoreResult&, AsCandidate)>;
  using CommitServer = SharedFunction<void(ProcessContext&, const Term& supervisor,
                                           const ServerWrite&, Committed then)>;
  void set_commit(CommitServer);
  // The same. It reads the rows of such a server.
  using ReadRows = SharedFunction<void(ProcessContext&, const Term& supervisor, const Term& query,
                                       StoreAnswer then)>;
  void set_read_rows(ReadRows);
  // The same. It claims an epoch for the child.
  using ClaimEpoch =
      SharedFunction<void(ProcessContext&, const Term& supervisor, StoreAnswer then)>;
  void set_claim_epoch(ClaimEpoch);
  // The same. It is told of each cast that a full mailbox drops, since the sender is not.
  using CastDropped = SharedFunction<void(const SupervisedChild&, Instant now)>;
  void set_cast_dropped(CastDropped);
  // The same. Returns the BEAM members that are up, in the order in which this child asks them.
  using Beams = SharedFunction<std::vector<Term>(const Term& id)>;
  void set_beams(Beams);
  // The same. It runs on a thread of its own, while the faulting one waits.
  void set_on_fault(SharedFunction<void(const StrandFault&)>);
  // The same. Servers on demand read this clock instead of the system's, on their own threads.
  void set_clock(SharedFunction<Time()>);
  // The same. The children run in other processes, and this node has only their stubs.
  void set_remote(RemoteWorkers&);
  RemoteWorkers* remote() const;  // null if they run here

  explicit NativeRuntime(StrandPool& pool);
  ~NativeRuntime();

  // The child `pid` has ended but its code still runs, so its replacement has to wait.
  bool stuck(const Term& pid) const;
  std::vector<StuckChild> stuck_children(Instant now) const;
  bool has_children() const;  // or a worker process for them
  // Until then the servers have their callers try again later.
  void turn_back_calls(Instant until);
  // A call that came before those may still be open.
  bool has_open_calls() const;
  // The setup of this instance took so long that no caller should wait for it.
  bool is_heavy(const Term& pid) const;
  void look_at_callbacks(ProcessContext&);  // twice a second
  std::size_t running() const;              // living children
  Durations calls() const;                  // how long their handle_call() took

  struct Impl;
  Impl& impl() { return *impl_; }

 private:
  std::unique_ptr<Impl> impl_;
};

enum class NativeHeld : bool { no, yes };

// Of a child on demand (server_layer.h).
struct ServerOptions {
  std::optional<Duration> passivate_after;
};
// Returns nullopt for the start of any other child.
std::optional<ServerOptions> server_options(const Term& start);

struct NativeStart {
  Worker worker;                     // from WorkerRegistry::resolve()
  Term parent;                       // the supervisor's pid, which is linked; [] for none
  NativeHeld held = NativeHeld::no;  // yes: after init it handles no message until it is released
  Term proxy = {};                   // beside a BEAM: the BEAM process that stands for the child
  SupervisedChild child = {};
  bool is_first = false;      // no instance of the child is known to have run
  bool is_candidate = false;  // another instance holds the child until a handoff commits
  // The candidate may run before then, to answer migrate. So it gets its local name at the commit.
  bool may_run_early = false;
  std::optional<ServerOptions> server = {};
  // In a worker process: the spec's start, and the BEAM process that owns that process's port.
  Term mfa = {}, port = {};
};

// The atom under which the worker is registered on its node, or [].
inline Term local_name(const Worker& worker) {
  return worker.name.is_atom() ? worker.name : Term();
}

struct NativeStarted {
  Term pid;
  bool awaits_state = false;  // It is held, and its setup is suspended.
};
struct NativeIgnored {};
// The reason is {already_started, Pid}, that of init's stop, {cpp_exception, What} or system_limit.
struct NativeStartFailed {
  Term reason;
};
using NativeStartResult = std::variant<NativeStarted, NativeIgnored, NativeStartFailed>;
using NativeStartContinuation = SharedFunction<void(ProcessContext&, NativeStartResult)>;

// What a member needs of the worker processes (supervision/port/worker_processes.h).
class RemoteWorkers {
 public:
  virtual ~RemoteWorkers() = default;

  // Returns true if the start needs a process that is not up, or may. `retry` then runs in the
  // calling process when something has changed.
  virtual bool delays_start(ProcessContext&, const ChildSpec&, ProcessWork retry) = 0;
  virtual bool knows_classes() const = 0;
  virtual Term port_for(const Worker&) const = 0;
  virtual std::unique_ptr<Process> make_stub(NativeStart, Term asker, NativeStartContinuation) = 0;
  virtual bool runs(const Term& pid) const = 0;
  virtual bool has_process() const = 0;
  virtual void turn_back_calls(Instant until) = 0;
  virtual bool has_open_calls() const = 0;
  virtual void tick(ProcessContext&) = 0;
  virtual std::vector<StuckChild> stuck() const = 0;  // of the children that live
  virtual Durations calls() const = 0;
};

// As gen_server:start_link/4. A failed or ignored start sends the parent no 'EXIT'. `then` may run
// before this returns: {already_started, Pid} is known at once. Gives the pid of the child whose
// init begins now; []: none does.
Term start_native(ProcessContext&, NativeRuntime&, NativeStart, NativeStartContinuation then);

// As in a child spec: a time, kForever for `infinity`, NativeKill for `brutal_kill`.
struct NativeKill {};
using NativeShutdown = std::variant<NativeKill, Duration>;
using NativeStopContinuation = SharedFunction<void(ProcessContext&, Term reason)>;

// As supervisor:shutdown/2, but terminate(shutdown) is called whether the child traps exits or not.
// `then` gets the exit reason, `noproc` when the child was gone already. No 'EXIT' arrives from it.
// REQUIRES: called by the child's parent.
void stop_native(ProcessContext&, NativeRuntime&, const Term& pid, NativeShutdown,
                 NativeStopContinuation then, const Term& reason = atom("shutdown"));

inline void kill_native(ProcessContext& context, NativeRuntime& runtime, const Term& pid) {
  stop_native(context, runtime, pid, NativeKill{}, [](ProcessContext&, const Term&) {});
}

// `then` runs as soon as the code of the ended child `pid` has returned.
void when_released(ProcessContext&, NativeRuntime&, const Term& pid,
                   SharedFunction<void(ProcessContext&)> then);

// ---- handoffs: each fails if the child has ended, or is not done within `timeout` ------------

using NativeContinuation = SharedFunction<void(ProcessContext&, Result<Term>)>;

// Calls load_state() if there is a state, and lets a child run that was started held. A failure is
// the child's exit reason.
void load_native(ProcessContext&, NativeRuntime&, const Term& pid, child_event::Release,
                 Duration timeout, CallContinuation then);
// The same with the state that write_piece() has brought.
void load_pieces(ProcessContext&, NativeRuntime&, const Term& pid, Duration timeout,
                 CallContinuation then);
// Goes on waiting after that has timed out.
void await_load(ProcessContext&, NativeRuntime&, const Term& pid, Duration timeout,
                CallContinuation then);

// A running child that is no server answers this call from any member with {State}, with [] if it
// has none, or with a binary that says why it cannot.
inline constexpr std::string_view kPreviewRequest = "$supervisorring_preview";

// Holds new messages, and waits for the replies that the child has deferred, at most for `timeout`.
// `then` gets a private pid, by which migrate still reaches the child.
void pause_native(ProcessContext&, NativeRuntime&, const Term& pid, Duration timeout,
                  NativeContinuation then);
// The child handles the messages that were held, in order.
void resume_native(ProcessContext&, NativeRuntime&, const Term& pid);

// A migrate function is about to call the child, which is not paused. Until it is resumed, a
// request that it refuses fails the call, as with a paused child or a candidate.
void expect_transfer(ProcessContext&, NativeRuntime&, const Term& pid);

// REQUIRES of all that follow: the child is paused.

// `then` gets true for a server on demand that is nothing but its saved state: no message waits for
// it, and it has arranged for none to come.
void is_native_idle(ProcessContext&, NativeRuntime&, const Term& pid, Duration timeout,
                    NativeContinuation then);

// Stops the child between two messages. `then` gets {State} from save_state(), or [].
enum class NativeSeal : bool { bare, with_state };
void seal_native(ProcessContext&, NativeRuntime&, const Term& pid, NativeSeal, Duration timeout,
                 NativeContinuation then);
void unseal_native(ProcessContext&, NativeRuntime&, const Term& pid);

// These carry a state in pieces (otp/supervisor/state_pieces.h) from a sealed instance to another
// one.
void read_piece(ProcessContext&, NativeRuntime&, const Term& pid, std::size_t offset,
                Duration timeout, NativeContinuation then);
void write_piece(ProcessContext&, NativeRuntime&, const Term& pid, std::size_t offset,
                 std::size_t total, const Term& bytes, Duration timeout, NativeContinuation then);

// Calls conflict() with {State} or `pieces`. `then` gets false if the child does not override that.
void conflict_native(ProcessContext&, NativeRuntime&, const Term& pid, Term state, Duration timeout,
                     NativeContinuation then);

// Calls terminate() of a sealed child. Its process stays, and goes on holding messages.
void halt_native(ProcessContext&, NativeRuntime&, const Term& pid, Duration timeout,
                 ProcessWork then);
// Has a halted child give up its registered name, for a successor on the same node.
void free_native_name(ProcessContext&, NativeRuntime&, const Term& pid, Duration timeout,
                      CallContinuation then);

// Held and later messages go to `new_pid`, and replies to calls back to their callers. `forwarded`
// runs when the held ones have been sent. terminate(shutdown) is called, and the process ends when
// no forwarded call is open, at the latest after kForwardLimit. No 'EXIT' arrives from it.
inline constexpr Duration kForwardLimit = std::chrono::seconds(30);
void forward_native(ProcessContext&, NativeRuntime&, const Term& pid, const Term& new_pid,
                    ProcessWork forwarded, NativeStopContinuation ended);

}  // namespace supervisorring
