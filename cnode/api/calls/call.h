// supervisorring:call/4 of a C++ node: calls a child by {Sup, Id}, wherever it runs.
//
// A child on a BEAM is called by that BEAM, where calls wait while it moves (supervisorring_call).
// The process of one on a C++ node is called from here. A call whose child was gone before it got
// there, or does not run yet, is made again.
//
// Every caller first asks the child's member may_repeat(Sup, Pid), since the call itself may have
// ended the child (otp/node/ambiguous_exits.h). The answer is true, false or not_yet.
//
// A supervisor that this node does not run is reached through a member that does
// (remote_requests.h). at_host(Sup, Function, Argument) does the same for find/2 and the changes.
#pragma once

#include "cluster/gossip/ring_view.h"
#include "otp/node/ambiguous_exits.h"
#include "otp/node/node.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

class Availability;

void define_call(Node&, const Supervisors&, OwnerResolver&, const AmbiguousExits&,
                 const Availability&, const RingView&);

}  // namespace supervisorring
