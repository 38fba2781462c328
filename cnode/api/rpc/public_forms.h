// The public functions that a BEAM derives from others, for callers that reach a C node by rpc.
#pragma once

#include "otp/node/node.h"

namespace supervisorring {

// Defines call/3, cast/3, remove_child/2 and bootstrap/0 in the modules `supervisorring` and
// `Supervisorring`, and call/4 and cast/4 in the second. Call it after define_api() and
// define_cluster_requests().
void define_public_forms(Node&);

}  // namespace supervisorring
