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
  BeamChildren(Beam& beam, LocalSup& local, SupervisorState& sup)
      : beam_(beam), local_(local), sup_(&sup) {}

  void started(ProcessContext&) override;
  bool start(const SupStart&, Role) override;
  bool start_proxy(ProcessContext&, const SupStart&, NativeStart&) override;
  void instruct(const handoff::Ticket&, const Term& verb) override;
  void discard(const Term& id, StartToken, const Term& pid) override;
  void end_start(const Term& id, StartToken) override;
  bool exit_child(ProcessContext&, const SupExitChild&) override;
  bool handle_message(ProcessContext&, const Term&) override;
  Begun begun_before(const Term& tag, CallId) override;
  void changed(ProcessContext&) override;

  // Takes an input of the BEAM about a child, a proxy or a handoff, in the local supervisor's
  // process.
  void handle_report(ProcessContext&, const Term& input);

 private:
  void beam_started(ProcessContext&, StartToken, const Term& result);
  void beam_exited(ProcessContext&, const Term& pid, const Term& reason);
  void proxy_started(ProcessContext&, StartToken, const Term& result);
  void take_over_children(ProcessContext&, Instant now);
  void take_over_history(ProcessContext&);
  SupEndCause kept_end() const;

  Beam& beam_;
  LocalSup& local_;
  SupervisorState* const sup_;
  // The BEAM may forget these pids and tokens once it has the orders that have followed from them.
  std::vector<Term> done_;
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
