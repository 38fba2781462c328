// NativeGate: the process `supervisorring_gate` of a node without a BEAM, which other gates and
// their callers speak to. Grammar: docs/internals/protocol.md.
//
// A gate on a BEAM sends the callers that it has held to the child's new member. This process
// answers {enter, {Sup, Id}, Ticket} with {pid, Pid}, and {cast, {Sup, Id}, Request, _} with ok.
// The answer is `again` if the child does not run here.
#pragma once

#include "otp/node/node.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

inline const Term kGateName = atom("supervisorring_gate");

class NativeGate : public Process {
 public:
  explicit NativeGate(const Supervisors& supervisors) : supervisors_(supervisors) {}

  void handle_message(ProcessContext&, const Term& message) override;

 private:
  void handle_call(ProcessContext&, const Term& from, const Term& request);

  const Supervisors& supervisors_;
};

// Defines supervisorring_gate:cast_all/2, as a BEAM has it.
void define_gate_functions(Node&, const Supervisors&);

}  // namespace supervisorring
