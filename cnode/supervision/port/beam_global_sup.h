// BeamGlobalSup: stands for the BEAM's process `<Sup>.GlobalSup` in the program.
//
// On the BEAM that process supervises two relays, <Sup> and <Sup>.ChildManager. This one runs the
// local supervisor and the child manager that are bound to them. It starts both again when the BEAM
// has restarted the relays, and ends when the BEAM's process has ended.
#pragma once

#include <memory>
#include <optional>

#include "otp/node/process.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/owner_resolver.h"
#include "supervision/member/process_factory.h"
#include "supervision/port/beam.h"

namespace supervisorring {

class BeamGlobalSup : public Process {
 public:
  struct Parts {
    OwnerResolver& resolver;
    ChildFaults& faults;
    ProcessFactory& processes;
  };
  BeamGlobalSup(Beam& beam, const Parts& parts, std::shared_ptr<SupervisorState> sup)
      : beam_(beam), parts_(parts), sup_(std::move(sup)) {}

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;
  void ended(ProcessContext&, const Term& reason) override;

  // The messages that PortSupervision sends.
  static Term restarted_message(const Term& local, const Term& manager) {
    return tuple(atom("$restarted"), local, manager);
  }
  static Term gone_message(const Term& reason) { return tuple(atom("$gone"), reason); }

 private:
  void start_both(ProcessContext&);
  void end_both(ProcessContext&);
  void handle_exit(ProcessContext&, const Term& pid, const Term& reason);
  void handle_restarted(ProcessContext&, const Term& local, const Term& manager);
  // After the local supervisor gave up, this is an end by intensity. SuperSup tells the others.
  void handle_gone(ProcessContext&, const Term& reason);
  void go_on(ProcessContext&);  // when neither runs any more

  Beam& beam_;
  const Parts parts_;
  std::shared_ptr<SupervisorState> sup_;
  Term local_, manager_;         // pids; [] while not running
  bool gave_up_ = false;         // the local supervisor gave up and was not restarted
  bool ending_ = false;          // both are being ended from here
  std::optional<Term> restart_;  // {Local, Manager} to be started when both have ended
  std::optional<Term> gone_;     // the reason to end with when both have ended
};

}  // namespace supervisorring
