// Loads a stored state into a C++ class as a member would, but without a node. Whatever the class
// sends, asks for or saves goes nowhere.
#pragma once

#include <optional>

#include "supervisorring/worker.h"
#include "worker/child/native_process.h"

namespace supervisorring {

// Returns the reason for which the child would not start, if any. `start` is that of its child
// spec, and `stored` is its checkpoint or the record of a server on demand.
std::optional<Term> trial_load(const WorkerRegistry&, const SupervisedChild&, const Term& start,
                               const Term& stored);

// Returns {Version, State} for a record of that server, or why its class could not load the state
// without a loss. No callback runs.
Result<Term> check_import(const WorkerRegistry&, const Term& start, const Term& state);

}  // namespace supervisorring
