// LocalParts: the parts of a member that a local supervisor works with. They outlive it.
#pragma once

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/ambiguous_exits.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/owner_resolver.h"
#include "storage/interface/dropped_states.h"
#include "storage/interface/store.h"
#include "supervision/supervisor/child_host.h"
#include "supervision/supervisor/spec_writer.h"

namespace supervisorring {

class Dispatcher;
class ProcessBudget;

struct LocalParts {
  const RingView& ring;
  const MemberSettings& settings;
  const Peers& peers;
  ViewDriver& views;
  OwnerResolver& resolver;
  ChildFaults& faults;
  Store& store;
  DroppedStates& dropped;
  const WorkerRegistry& workers;
  NativeRuntime& native;
  AmbiguousExits& ambiguous_exits;
  HostFactory& factory;
  SpecWriter& spec_writer;
  Dispatcher& dispatcher;
  const ProcessBudget& process_budget;
};

}  // namespace supervisorring
