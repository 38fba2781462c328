// SupervisionState: owns the parts of a member and connects them.
//
// Only the code that assembles a member or reports on all of it sees this struct. Each part and
// each process is given the parts that it uses, on the node's thread only. A process does not call
// them while it is destroyed.
//
// A part's constructor gets only parts that are declared above it. The three parts that also call
// later ones are connected to them when all have been constructed.
#pragma once

#include <optional>
#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/ambiguous_exits.h"
#include "otp/node/post_box.h"
#include "placement/membership/cluster_merge.h"
#include "placement/membership/connected_nodes.h"
#include "placement/membership/electorate_topic.h"
#include "placement/membership/policy_agreement.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/bypassed_owners.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/draining.h"
#include "placement/owners/local_children.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "placement/owners/weights.h"
#include "placement/watches/availability.h"
#include "placement/watches/database_watch.h"
#include "placement/watches/read_lease.h"
#include "storage/interface/dropped_states.h"
#include "storage/stores.h"
#include "supervision/member/super_sup.h"
#include "supervision/member/top_sup.h"
#include "supervision/servers/committer.h"
#include "supervision/servers/memory_watch.h"
#include "supervision/supervisor/child_host.h"
#include "supervision/supervisor/spec_writer.h"
#include "supervision/timers/dispatcher.h"
#include "supervisorring/worker.h"
#include "worker/child/native_process.h"

namespace supervisorring {

struct SupervisionState {
  SupervisionState(const Node& node, RingView& view, const WorkerRegistry& registry,
                   NativeRuntime& runtime, const DatabaseOptions& options)
      : ring(view),
        workers(registry),
        native(runtime),
        settings{.has_database = options.connection != nullptr},
        process_budget(node, settings, supervisors),
        stores(ring, settings, peers, peer_box, views, local_children, local_children, faults,
               options) {
    views.connect(stores, draining, resolver);
    draining.connect(resolver);
    faults.connect(stores);
    topics.insert(topics.begin(), {&clocks, &views.claims(), &views.claims().service_age()});
    topics.push_back(&policy);
    topics.push_back(&bypassed);
    topics.push_back(&links);
    topics.push_back(&read_lease);
    topics.push_back(&memory_watch);
    topics.push_back(&dispatcher);
    topics.push_back(&dispatcher.census());
    if (!stores.database) return;
    topics.push_back(stores.database.get());
    topics.push_back(&database_watch.emplace(ring, views, draining, *stores.database));
  }

  RingView& ring;
  const WorkerRegistry& workers;
  NativeRuntime& native;
  MemberSettings settings;
  HostFactory* factory = &c_node_factory();  // not owned
  Supervisors supervisors;
  ProcessBudget process_budget;
  MemoryWatch memory_watch{supervisors, process_budget};
  LocalChildren local_children{ring, supervisors};
  Peers peers{ring};
  PostBox peer_box;
  TopSupHandle top;
  LeaveState leave;
  MoveRate move_rate;  // of children that move away, while this member is drained
  // Replace it before the node starts, if the member has files or another policy.
  ClusterIdentity identity{
      {.self = ring.self(), .has_database = settings.has_database}, PartitionPolicy::keep_all, {}};
  ElectorateTopic electorate{settings, peers, identity};
  ViewDriver views{settings, peers, identity, electorate, peer_box, supervisors};
  Draining draining{ring, settings, peers, views, supervisors, move_rate};
  Weights weights{ring, settings};
  ConnectedNodes connected{ring, settings, peers, views, supervisors};
  DroppedStates dropped;
  AmbiguousExits ambiguous_exits;
  ChildFaults faults{ring, supervisors};
  Stores stores;
  std::optional<DatabaseWatch> database_watch;
  ClusterMerge merge{settings,       supervisors,        identity, views,
                     stores.records, stores.checkpoints, peer_box};
  PolicyAgreement policy{settings, peers, identity, electorate, views};
  BypassedOwners bypassed{settings, supervisors};
  std::optional<Instant> view_awaited_until;  // see ManagerProcess::Parts
  LinkWatch links{settings, peers, views, stores};
  ReadLease read_lease{settings, peers, views, stores, supervisors};
  Availability availability{ring, views, connected, stores, links};
  // They are not owned. A member has to hear of the views before it hears of the maps.
  std::vector<PeerTopic*> topics{&electorate,     &views,  &draining,  &weights, &stores.lists,
                                 &stores.records, &faults, &connected, &merge,   &availability};
  OwnerResolver resolver{ring, settings, peers, views, supervisors, draining, weights, faults};
  SpecWriter spec_writer{ring, peers, supervisors, views, resolver};
  MemberClocks clocks{settings, peers, views, supervisors};
  Dispatcher dispatcher{settings, clocks,       peers,  views, supervisors,
                        resolver, stores.store, faults, native};
  Committer committer{supervisors, dispatcher, stores.store};

  // Call it before the node starts.
  void set_host(Host& host, HostFactory& its_factory) {
    settings.host = &host;
    factory = &its_factory;
  }

  SupervisorState* find(const Term& name) const { return supervisors.find(name); }
  const PeerInfo* peer(const Term& node) const { return peers.find(node); }
};

}  // namespace supervisorring
