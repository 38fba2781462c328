// ChildHost and HostFactory: the parts of supervision that depend on the host
// (cluster/member/host.h).
//
// These base classes are those of a C++ node.
#pragma once

#include <memory>
#include <optional>
#include <vector>
#include "otp/supervisor/supervisor.h"
#include "placement/handoff/protocol.h"
#include "storage/interface/store.h"
#include "supervisorring/worker.h"
#include "worker/child/native_process.h"

namespace supervisorring {

class JoinGuard;
class LocalSup;
struct JoinGuardParts;
struct SupervisorState;

inline bool has_class_for(const WorkerRegistry& workers, const ChildSpec& spec) {
  return !workers.empty() && workers.resolve(spec.start);
}

// A reload may have added or removed the class of a running instance.
inline bool is_native_instance(const WorkerRegistry& workers, const NativeRuntime& native,
                               const ChildSpec& spec, const Term& pid) {
  return native.remote() != nullptr ? native.remote()->runs(pid) : has_class_for(workers, spec);
}

// The children of one local supervisor.
class ChildHost {
 public:
  virtual ~ChildHost() = default;

  // The local supervisor has started with an empty table: take over what a predecessor left.
  virtual void started(ProcessContext&) {}
  // These return true if the BEAM starts the child, or a proxy for a C++ one. LocalStarts gets the
  // result.
  virtual bool start(const SupStart&, Role) { return false; }
  virtual bool start_proxy(ProcessContext&, const SupStart&, NativeStart&) { return false; }
  // A child that was not wanted any more is still being started: it has its shutdown time.
  virtual void end_start(const Term& /*id*/, StartToken) {}
  // Has the BEAM execute a verb of a handoff (docs/internals/protocol.md).
  virtual void instruct(const handoff::Ticket&, const Term& /*verb*/) {}
  // Kills a candidate that runs elsewhere. `pid` is [] while it starts.
  virtual void discard(const Term& /*id*/, StartToken, const Term& /*pid*/) {}
  // True: it runs elsewhere, and has been told. Answered by Supervisor::exited().
  virtual bool exit_child(ProcessContext&, const SupExitChild&) { return false; }
  // True: the message was for the host.
  virtual bool handle_message(ProcessContext&, const Term&) { return false; }
  // A request that a predecessor began to carry out: its answer, or that it answers `call` when the
  // start is done.
  struct Begun {
    std::optional<Term> answer;
    bool under_way = false;
  };
  virtual Begun begun_before(const Term& /*tag*/, CallId /*call*/) { return {}; }
  // After each turn: what has changed in the supervisor's table.
  virtual void changed(ProcessContext&) {}
};

class HostFactory {
 public:
  virtual ~HostFactory() = default;

  virtual std::unique_ptr<ChildHost> children_of(LocalSup&, SupervisorState&) {
    return std::make_unique<ChildHost>();
  }
  virtual std::unique_ptr<JoinGuard> join_guard(const JoinGuardParts&, const Term& from,
                                                std::vector<Term> members);
};

inline HostFactory& c_node_factory() {
  static HostFactory factory;
  return factory;
}

}  // namespace supervisorring
