// The functions by which a BEAM finds out that it lacks the code for a supervisor's children. It is
// not ready then, so a rolling deploy halts. erl/supervisor/supervisorring_module_check.erl calls
// them.
//
//   needed_modules(Sup)         returns [{Module, Id}] for the modules without a C++ class here,
//                               with a child of each, or `wait` until the children are known
//   missing_code(Sup, Modules)  records the missing ones, if the supervisor is known
#pragma once

#include "otp/node/node.h"
#include "placement/owners/supervisors.h"
#include "supervisorring/worker.h"

namespace supervisorring {

void define_missing_code(Node&, const Supervisors&, const WorkerRegistry&);

}  // namespace supervisorring
