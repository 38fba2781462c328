// A C node's call of a child on demand. erl/calls/supervisorring_on_demand.erl is a BEAM's.
#pragma once

#include <chrono>
#include <memory>
#include <vector>

#include "node/node.h"
#include "placement/supervisors.h"

namespace supervisorring {

// The process activates the child, and repeats the request under one id until it has an answer.
// `arguments` are those of supervisorring:call/4. `inner` is [], or {Key, KeepUntil, Blocked} for a
// call inside the handler of a server.
std::unique_ptr<Process> make_server_call(const Supervisors&, WhoOwns&, std::vector<Term> arguments,
                                          std::chrono::milliseconds timeout, Term inner,
                                          RpcDone done);

}  // namespace supervisorring
