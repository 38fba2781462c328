// Reports C++ children and C nodes to the listeners of a DistributedSupervisor.
//
// Listeners are BEAM modules, which the process `<Sup>.Notifier` calls (supervisorring_listeners).
// A C node has no such process, so it uses that of a BEAM member.
//
// The first BEAM that has that process monitors the child. If the process has gone when the child
// exits, the C node tells another one.
#pragma once

#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/process.h"
#include "worker/child/native_process.h"

namespace supervisorring {

// Tells whether listeners hear of a child that starts under this name.
bool is_listened_to(const Term& name);

// Has one member call on_process_start for the instance `pid`, and on_process_stop when it exits.
void announce_instance(ProcessContext&, MemberKind, const Peers&, const SupervisedChild&,
                       const Term& pid);

// Has every BEAM member call on_node_terminate for this C node, which stops gracefully.
void announce_termination(ProcessContext&, const Peers&, const Term& supervisor);

}  // namespace supervisorring
