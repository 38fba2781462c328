// BeamChildren: the children of one local supervisor beside a BEAM
// (supervision/supervisor/child_host.h).
//
// A BEAM child runs on the BEAM, held by a keeper. A C++ child runs in a worker process, and a
// proxy on the BEAM stands for it. A local supervisor that starts takes over what this program's
// predecessor left.
#pragma once

#include <unordered_map>

#include "supervision/port/beam.h"
#include "supervision/supervisor/local_sup.h"

namespace supervisorring {

class BeamChildren : public ChildHost {
 public:
  BeamChildren(Beam&, LocalSup&, const WorkerRegistry&, std::shared_ptr<SupervisorState>);
  ~BeamChildren() override;

  void started(ProcessContext&) override;
  bool start(ProcessContext&, const SupStart&, Role) override;
  void start_native(ProcessContext&, const SupStart&, NativeStart, Role) override;
  void instruct(const Term& id, const Term& ticket, const Term& verb) override;
  void discard(const Term& id, StartToken, const Term& pid) override;
  void end_start(StartToken) override;
  bool exit_child(ProcessContext&, const SupExitChild&) override;
  bool handle_message(ProcessContext&, const Term&) override;
  Begun begun_before(const Term& tag, CallId) override;
  void changed(ProcessContext&) override;

  // Reports of the BEAM about children and proxies. Called in the local supervisor's process.
  void beam_started(ProcessContext&, StartToken, const Term& result);
  void beam_exited(ProcessContext&, const Term& pid, const Term& reason);
  void proxy_started(ProcessContext&, StartToken, const Term& result);
  void end_native(ProcessContext&, const Term& pid);

 private:
  void take_over_children(ProcessContext&, Instant now);
  void take_over_history(ProcessContext&);
  SupEndCause kept_end() const;
  void end_proxy(const Term& started);

  Beam& beam_;
  const WorkerRegistry& workers_;
  const std::shared_ptr<SupervisorState> sup_;
  std::unordered_map<StartToken, NativeStart> awaiting_proxy_;
  std::unordered_map<Term, Term> proxies_;  // the last proxy of each registered name
  // The order for a new proxy. It waits until the last proxy of that name has ended.
  struct ProxyWait {
    Term name, order;
  };
  std::unordered_map<Term, ProxyWait> proxy_waits_;  // by monitor
  // Requests that a predecessor began to carry out: the child's id by the request's tag.
  std::unordered_map<Term, Term> adopted_requests_;
};

}  // namespace supervisorring
