// clear(Supervisor, StaticIds): what a BEAM asks before it starts a supervisor that has
// `persist => false`.
//
// Unless another member of the view runs that supervisor, it deletes the supervisor's dynamic
// children and all its checkpoints. The result is ok, {error, Why}, or `wait` while this member is
// in no active view.
#pragma once

#include <memory>

#include "cluster/shared_state.h"
#include "node/node.h"

namespace supervisorring {

void define_clear(Node&, const std::shared_ptr<SupervisionState>&);

}  // namespace supervisorring
