// NameStandIn: has the local name of a candidate on a C node, until that has its state.
//
// A call to the name exits with `noproc`, as it did before the candidate was started. Only a
// migrate function gets through, and so does every message that is not a call. The candidate kills
// this process. Beside a BEAM, erl/supervisor/supervisorring_stand_in.erl does the job.
#pragma once

#include <utility>

#include "otp/node/process.h"

namespace supervisorring {

class NameStandIn final : public Process {
 public:
  explicit NameStandIn(Term candidate) : candidate_(std::move(candidate)) {}

  void handle_message(ProcessContext&, const Term& message) override;
  bool handles_system_messages() const override { return true; }

 private:
  const Term candidate_;
};

}  // namespace supervisorring
