// A C node's call of a child on demand. erl/server/supervisorring_server_call.erl is a BEAM's.
#pragma once

#include <memory>
#include <vector>

#include "api/calls/server_request.h"
#include "otp/node/node.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

// The process activates the child, and repeats the request under one id until it has an answer.
// `arguments` are those of supervisorring:call/4.
std::unique_ptr<Process> make_server_call(const Supervisors&, OwnerResolver&,
                                          std::vector<Term> arguments, const CallSettings&,
                                          RpcDone done);

}  // namespace supervisorring
