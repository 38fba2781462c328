// clear(Supervisor, StaticIds): what a BEAM asks before it starts a supervisor that has
// `persist => false`.
//
// Unless another member of the view runs that supervisor, it deletes the supervisor's dynamic
// children and all its checkpoints. The result is ok, {error, Why}, or `wait` while this member is
// in no active view.
#pragma once

#include <memory>

#include "otp/node/node.h"
#include "placement/membership/connected_nodes.h"
#include "storage/stores.h"

namespace supervisorring {

void define_clear(Node&, const MemberSettings&, const RingView&, const CurrentView&,
                  ConnectedNodes&, Stores&);

}  // namespace supervisorring
