// The functions by which a BEAM finds out that it lacks the code for a supervisor's children. It is
// not ready then, so a rolling deploy halts, and it leaves its share of the children to the other
// members. erl/supervisor/supervisorring_module_check.erl calls them.
//
//   needed_modules(Sup)         returns [{Module, Ids}] for the modules without a C++ class here,
//                               with some children of each, `wait` until those are known, or
//                               `alone` while no other member runs the supervisor
//   missing_code(Sup, Modules)  records the missing ones, if the supervisor is known
#pragma once

#include "otp/node/node.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "supervisorring/worker.h"

namespace supervisorring {

void define_missing_code(Node&, const Supervisors&, OwnerResolver&, const WorkerRegistry&);

// The BEAM is about to get the children of other members, and has not said whether it can run them.
bool awaits_code_check(const SupervisorState&);

}  // namespace supervisorring
