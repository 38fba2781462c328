// ProcessFactory: creates the processes of supervision, each with the parts that it uses.
//
// A process can therefore spawn another without knowing what that one depends on.
#pragma once

#include <memory>
#include <vector>

#include "otp/node/process.h"
#include "supervisorring/term.h"

namespace supervisorring {

struct SupervisorState;

class ProcessFactory {
 public:
  virtual ~ProcessFactory() = default;

  virtual std::unique_ptr<Process> global_sup(std::shared_ptr<SupervisorState>) = 0;
  virtual std::unique_ptr<Process> local_sup(std::shared_ptr<SupervisorState>, Term parent) = 0;
  virtual std::unique_ptr<Process> manager(std::shared_ptr<SupervisorState>) = 0;
  virtual std::unique_ptr<Process> join_guard(const Term& from, std::vector<Term> members) = 0;
};

}  // namespace supervisorring
