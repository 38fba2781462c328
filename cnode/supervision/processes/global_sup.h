// GlobalSup: the process `<Sup>.GlobalSup`. Restarts the local supervisor and the child manager,
// both when one ends.
//
// spawn_global_sup() starts it. First it reads the supervisor's definition, and tries again until
// the definition's node answers. After too many restarts it ends, and SuperSup ends the supervisor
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
#include "supervision/processes/process_factory.h"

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
  std::optional<Term> next_source();  // nullopt: none was named, and none is known yet
  void read_definition(ProcessContext&);
  void wait_for_source(ProcessContext&);
  void call_init(ProcessContext&);
  void definition_answered(ProcessContext&, const CallResult&);
  void learn_format(ProcessContext&, SupervisorInit);
  void take_definition(ProcessContext&, SupervisorInit);
  void start_both(ProcessContext&);
  void handle_exit(ProcessContext&, const Term& pid, const Term& reason);
  void announce(ProcessContext&);

  const Parts parts_;
  std::shared_ptr<SupervisorState> sup_;
  std::optional<RestartIntensity> intensity_;
  std::optional<SupervisorInit> read_;  // while its node is asked for the hash format
  Duration back_off_{};
  std::size_t tries_ = 0;  // to read the definition
  Term local_, manager_;   // pids; [] while not running
  bool restarting_ = false;
};

// Linked to the caller. REQUIRES: no process bears one of the supervisor's names. nullopt: there is
// no room for a process, and the supervisor is down.
std::optional<Term> spawn_global_sup(ProcessContext&, ProcessFactory&,
                                     const std::shared_ptr<SupervisorState>&);

}  // namespace supervisorring
