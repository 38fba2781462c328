// GlobalSup: the process `<Sup>.GlobalSup`. Restarts the local supervisor and the child manager,
// both when one ends.
//
// spawn_global_sup() starts it. It waits for the supervisor's definition, and applies each later
// one (definition_reader.h). After too many restarts it ends, and SuperSup ends the supervisor
// on the other members. After an auto_shutdown it ends on this member only.
#pragma once

#include <memory>
#include <optional>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/process.h"
#include "otp/supervisor/intensity.h"
#include "placement/owners/child_faults.h"
#include "storage/interface/spec_store.h"
#include "supervision/member/process_factory.h"
#include "supervision/supervisor/definition_reader.h"

namespace supervisorring {

class GlobalSup : public Process {
 public:
  struct Parts {
    const RingView& ring;
    const MemberSettings& settings;
    const Peers& peers;
    ChildFaults& faults;
    SpecStore& children;
    ProcessFactory& processes;
  };
  GlobalSup(const Parts& parts, std::shared_ptr<SupervisorState> sup)
      : parts_(parts), sup_(std::move(sup)) {}

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;
  void ended(ProcessContext&, const Term& reason) override;

 private:
  void learn_format(ProcessContext&, const Term& source);
  void take_definition(const BeamDefinition&);
  void start_with(ProcessContext&, const BeamDefinition&);
  void redefine(ProcessContext&, const Term& source);
  void await_definition(ProcessContext&, const Term& from);
  void stop_awaiting(ProcessContext&);
  void start_both(ProcessContext&);
  void handle_exit(ProcessContext&, const Term& pid, const Term& reason);
  void announce(ProcessContext&);

  const Parts parts_;
  std::shared_ptr<SupervisorState> sup_;
  std::optional<RestartIntensity> intensity_;  // It is set with the first definition.
  std::optional<DefinitionReader> reader_;
  // These callers wait for the definition. Once it is absent, nobody is made to wait.
  std::optional<std::vector<Term>> awaiting_{std::in_place};
  Term local_, manager_;  // pids; [] while not running
  bool restarting_ = false;
};

// Linked to the caller. REQUIRES: no process bears one of the supervisor's names. nullopt: there is
// no room for a process, and the supervisor is down.
std::optional<Term> spawn_global_sup(ProcessContext&, ProcessFactory&,
                                     const std::shared_ptr<SupervisorState>&);

}  // namespace supervisorring
