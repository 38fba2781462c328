// WorkerProcesses: decides when the processes that run a BEAM's C++ children start and end, and
// what becomes of those children. erl/port/supervisorring_worker_port.erl owns each one's port.
//
// All classes share one process, except that a class with `own_process` has another, from its first
// child on. A process has these phases:
//
//     down -> loading -> up -> stopping -> ending -> down
//
// It is `stopping` while its children terminate for a reload or because of a runaway, and `ending`
// when they are gone. It can also die in any phase, and is then `ending` while its fault is read.
//
// Invariants:
// 1. A child starts only in a process that is `up`. Until then its start waits, before it has a
//    proxy.
// 2. A process that is `down` or `loading` has no stubs.
// 3. A successor starts only when its predecessor is gone, since they would compete for file locks.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "otp/node/node.h"
#include "otp/util/shared_function.h"
#include "placement/owners/child_faults.h"
#include "supervision/port/worker_probe.h"
#include "worker/child/native_process.h"
#include "worker/remote/worker_messages.h"

namespace supervisorring {

class ChildStub;

class WorkerProcesses final : public RemoteWorkers {
 public:
  // The classes are written to `registry`. With libraries, the BEAM has started the shared process.
  enum class HasLibraries : bool { no, yes };
  WorkerProcesses(Node&, NativeRuntime&, WorkerRegistry& registry, ChildFaults&, HasLibraries,
                  MakeWorkerProbe);
  WorkerProcesses(const WorkerProcesses&) = delete;
  WorkerProcesses& operator=(const WorkerProcesses&) = delete;

  // Returns false unless the input is about a worker process.
  bool handle_input(ProcessContext&, const Term& input);
  void time_is(std::chrono::microseconds correction, std::chrono::microseconds doubt);
  void read_lease_is(Instant end);
  // Replaces all processes. `done` gets ok or {error, Text} when the new shared one has loaded.
  void reload(ProcessContext&, RpcDone done);
  // Returns #{loading => boolean(), error => binary(), crashes => integer(), os_pids => [Pid]},
  // with the shared process first.
  Term status() const;

  // ---- as RemoteWorkers ------------------------------------------------------------------------
  bool delays_start(ProcessContext&, const ChildSpec&, ProcessWork retry) override;
  bool knows_classes() const override { return knows_classes_; }
  Term port_for(const Worker&) const override;
  std::unique_ptr<Process> make_stub(NativeStart, Term asker, NativeStartContinuation) override;
  bool runs(const Term& pid) const override;
  bool has_process() const override { return !groups_.empty(); }
  void turn_back_calls(Instant until) override;
  bool has_open_calls() const override;
  void tick(ProcessContext&) override;
  std::vector<StuckChild> stuck() const override;
  Durations calls() const override;

  // ---- for the stubs ---------------------------------------------------------------------------
  NativeRuntime& runtime() { return runtime_; }
  void send(const Term& port, const Term& input) { node_.tell_worker_process(port, input); }
  // Returns false unless that process is up.
  bool add_stub(const Term& port, const Term& pid, ChildStub&);
  // `dying` is set if the child's code may still run.
  void remove_stub(const Term& port, const Term& pid, std::optional<StuckChild> dying);

 private:
  enum class Phase : std::uint8_t { down, loading, up, stopping, ending };
  // The key of the shared process is [], and that of another is its class's module.
  struct Group {
    Term key;
    Phase phase = Phase::down;
    Instant since = {};  // when it came up, or began to stop
    Instant start_at = {};
    Term port = {};  // It is [] while the process is down or loading.
    std::int64_t os_pid = 0;
    std::unique_ptr<WorkerProbe> probe = {};          // of the last one that came up
    int short_lives = 0;                              // in a row, and without a culprit
    bool is_stale = false;                            // It began to load before the last reload.
    std::string error = {};                           // why the last one did not come up
    std::unordered_map<Term, ChildStub*> stubs = {};  // by pid
    std::unordered_map<Term, Instant> dying = {};     // since when, by pid
    WorkerFigures figures = {};
  };
  struct Waiting {
    Term process;
    ProcessWork retry;
  };
  enum class MayBeClass : std::uint8_t { asked, yes, no };

  Group& group(const Term& key);
  Group* group_at(const Term& port);
  bool may_be_class(ProcessContext&, const Term& module);
  void retry_starts(ProcessContext&);

  void start_if_due(Group&, Instant now);
  void handle_up(ProcessContext&, const Term& details);
  void take_classes(ProcessContext&, const Term& details);
  void handle_gone(ProcessContext&, Group&, const std::string& why);
  void handle_end(ProcessContext&, Group&, Phase before, const std::string& why,
                  const std::optional<CodeFault>&);
  void handle_news(ProcessContext&, Group&, const Term& news);
  void handle_event(ProcessContext&, Group&, const Term& pid, const Term& event);
  void blame(ProcessContext&, Group&, const CodeFault&);
  void lose_children(ProcessContext&, Group&, const SharedFunction<Term(const Term&)>& reason_of);

  bool must_end_runaway(const Group&, Instant now) const;
  void replace(ProcessContext&, Group&);
  void end_process(Group&);
  void send_to_all(const Term& input);

  Node& node_;
  NativeRuntime& runtime_;
  WorkerRegistry& registry_;
  ChildFaults& faults_;
  const MakeWorkerProbe make_probe_;
  std::map<Term, Group, Precedes> groups_;
  bool knows_classes_;  // The registry is that of the libraries as they are now.
  bool has_loaded_;     // It has been so at some time.
  std::unordered_map<Term, MayBeClass> modules_;  // while the classes are unknown
  std::vector<Waiting> waiting_;
  std::vector<RpcDone> reloads_;
  Term warnings_;            // that the libraries have caused last
  bool allows_core_ = true;  // No process has died since the start or the last reload.
  Durations calls_of_ended_;
  std::int64_t crashes_ = 0;
};

}  // namespace supervisorring
