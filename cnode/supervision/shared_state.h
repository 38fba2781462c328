// SupervisionState: owns the parts of a member and connects them.
//
// The processes of supervision share it, on the node's thread only. Each part is given the other
// parts that it uses, and does not call them while it is constructed.
#pragma once

#include <memory>
#include <vector>

#include "member/peers.h"
#include "member/requests.h"
#include "member/settings.h"
#include "node/ambiguous_exits.h"
#include "node/post_box.h"
#include "persistence/dropped_states.h"
#include "persistence/stores.h"
#include "placement/child_faults.h"
#include "placement/connected_nodes.h"
#include "placement/draining.h"
#include "placement/local_children.h"
#include "placement/supervisors.h"
#include "placement/view_driver.h"
#include "placement/weights.h"
#include "placement/who_owns.h"
#include "ring/ring_view.h"
#include "supervision/child_host.h"
#include "supervision/closure_warning.h"
#include "supervisorring/worker.h"
#include "worker/native_process.h"

namespace supervisorring {

class TopSup;

// Where the data of the embedded store is when this member has left.
enum class DataLeft : std::uint8_t {
  here,         // so its files have to stay
  with_others,  // a member that stays has all of it
  not_copied,   // the same as `here`, although members stay that were to copy it
};

struct SupervisionState {
  SupervisionState(RingView& view, const WorkerRegistry& registry, NativeRuntime& runtime,
                   const DatabaseOptions& options)
      : ring(view),
        workers(registry),
        native(runtime),
        settings{.has_database = options.connection != nullptr},
        stores(ring, settings, peers, peer_box, views, local_children, local_children, faults,
               options) {
    if (stores.database) topics.push_back(stores.database.get());
  }

  RingView& ring;
  const WorkerRegistry& workers;
  NativeRuntime& native;
  MemberSettings settings;
  HostFactory* factory = &c_node_factory();  // not owned
  Supervisors supervisors;
  LocalChildren local_children{ring, supervisors};
  Peers peers{ring};
  PostBox peer_box;
  PostBox super_sup_box;
  PostBox top_sup_box;
  TopSup* top_sup = nullptr;  // while its box is open
  Duration leave_timeout = kLeaveTimeout;
  MoveRate move_rate;  // of children that move away, while this member is drained
  ViewDriver views{ring, settings, peers, peer_box, supervisors, stores, draining, who_owns};
  Draining draining{ring, settings, peers, views, supervisors, move_rate, who_owns};
  Weights weights{ring, settings};
  ConnectedNodes connected{ring, settings, peers, supervisors};
  DroppedStates dropped;
  AmbiguousExits ambiguous_exits;
  ChildFaults faults{ring, supervisors, stores};
  Stores stores;
  ClosureWarning closures;
  bool handoff_failed = false;  // this member has left children that another one was to take
  DataLeft data_left = DataLeft::here;
  // They are not owned. A member has to hear of the views before it hears of the maps.
  std::vector<PeerTopic*> topics{&views,          &draining, &weights,  &stores.lists,
                                 &stores.records, &faults,   &connected};
  WhoOwns who_owns{ring, settings, peers, views, supervisors, draining, weights, faults};

  // Call it before the node starts.
  void set_host(Host& host, HostFactory& its_factory) {
    settings.host = &host;
    factory = &its_factory;
  }

  SupervisorState* find(const Term& name) const { return supervisors.find(name); }
  const PeerInfo* peer(const Term& node) const { return peers.find(node); }
  bool is_ours(const Term& node) const { return peers.is_ours(node, views.view()); }
  // What a user asks of a supervisor on `node`. `max_children` holds for what users start, not for
  // what members hand over: they send {start_child, Spec}, as legacy members do.
  Term asked_by_user(const Term& node, const Term& request) const {
    return is_ours(node) && request.is_tagged("start_child", 2)
               ? tuple(atom("start_new_child"), request[1])
               : request;
  }
  void tell_of_failure(const ChildKey& child, const Term& reason, Duration delay) const {
    settings.host->child_failed(child.supervisor, child.id, reason,
                                faults.quarantine(child) ? std::nullopt : std::optional(delay));
  }
  bool can_start(const ChildSpec& spec) const { return has_class_for(workers, spec); }
};

}  // namespace supervisorring
