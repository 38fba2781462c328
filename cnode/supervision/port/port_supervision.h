// PortSupervision: connects the BEAM to the supervision in the program beside it.
//
// Each supervisor that starts on the BEAM is checked, and then runs here as a BeamGlobalSup.
// Reports of children and proxies go to their local supervisor. The BEAM is told the ring, so that
// find/2 works there without asking. It also keeps the membership's sets for a successor of this
// program.
//
// The application's own API comes as {request, Id, Function, Arguments}, which calls a function
// that the node defines (api/rpc/api.h) and is answered by {answer, Id, Result}. The BEAM keeps
// each request until it is answered, and makes it again to a successor of this program. The answer
// is then {again, Value} if a predecessor may have changed a child for it.
#pragma once

#include <memory>

#include "cluster/gossip/membership.h"
#include "cluster/member/nano_ring.h"
#include "otp/node/node.h"
#include "otp/util/shared_function.h"
#include "supervision/member/supervision.h"
#include "supervision/port/beam.h"
#include "supervision/port/worker_processes.h"

namespace supervisorring {

class PortSupervision {
 public:
  using Leave = SharedFunction<void(ProcessContext&, LeaveCause)>;
  // Before the node starts. The arguments outlive this object and the node's processes.
  PortSupervision(Node&, Supervision&, std::shared_ptr<const PortAttach> attach, Leave leave);

  // Has the C++ children run in worker processes, whose classes go into `registry`.
  void use_worker_processes(WorkerRegistry& registry, WorkerProcesses::HasLibraries,
                            MakeWorkerProbe);
  const WorkerProcesses* workers() const { return workers_.get(); }

  // In the membership's process, after each change of its sets or of the view.
  void sets_changed(ProcessContext&, const Membership&);
  void ring_changed(const RingChange&);

 private:
  void take_over(ProcessContext&);
  void handle_input(ProcessContext&, const Term& input);
  void handle_supervisor(ProcessContext&, const Term& supervisor);
  void define_beside_others(ProcessContext&, PortSupervisor);
  void define(ProcessContext&, PortSupervisor, bool taken_over);
  void handle_restarted(ProcessContext&, const Term& input);
  void handle_gone(ProcessContext&, const Term& input);
  void handle_report(ProcessContext&, const Term& input);
  void handle_request(ProcessContext&, const Term& id, const Term& function, const Term& arguments);
  void answer(const Term& id, Term result);
  void handle_leave(ProcessContext&, const Term& input);
  void send_ring(const Membership&);

  Node& node_;
  Supervision& supervision_;
  const std::shared_ptr<const PortAttach> attach_;
  const Leave leave_;
  Beam beam_;
  std::unique_ptr<WorkerProcesses> workers_;
  std::optional<MembershipConfig::Sets> before_;  // what a predecessor saw, until the first view
  Term sets_;                                     // {NodeSet, UpSet} as they are
  // Supervisors that wait until the other members have said what they run: by name, the pid of
  // their <Sup>.GlobalSup.
  std::unordered_map<Term, Term> asked_about_;
  std::vector<Term> events_;  // for the BEAM's event managers, sent after the ring
  bool acks_ = true;          // the BEAM answers gossip while no program does
};

// The sets of a predecessor that was in the ring when it died.
std::optional<MembershipConfig::Sets> kept_sets(const PortAttach&);

}  // namespace supervisorring
