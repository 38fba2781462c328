// supervisorring:carry_out_removal/2 on a C node: it terminates a child and deletes it, whether or
// not the node that has asked lives to hear the result. erl/api/supervisorring_ensure.erl is the
// same on a BEAM.
#pragma once

#include "otp/node/node.h"

namespace supervisorring {

// REQUIRES: the node has terminate_child/2 and delete_child/2.
void define_removal(Node&);

}  // namespace supervisorring
