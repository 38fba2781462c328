// What the processes of supervision share: a node has one SupervisionState, each supervisor one
// SupervisorState.
//
// On the node's thread only. Everybody may read; who may write stands above the fields.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <unordered_set>
#include <vector>

#include "cluster/checkpoints.h"
#include "cluster/child_faults.h"
#include "cluster/child_list.h"
#include "cluster/closure_warning.h"
#include "cluster/connected_nodes.h"
#include "cluster/database.h"
#include "cluster/draining.h"
#include "cluster/dropped_states.h"
#include "cluster/host.h"
#include "cluster/replicated_lists.h"
#include "cluster/router.h"
#include "cluster/supervisor_definition.h"
#include "cluster/view_driver.h"
#include "cluster/weights.h"
#include "cluster/who_owns.h"
#include "node/ambiguous_exits.h"
#include "node/post_box.h"
#include "ring/partition.h"
#include "ring/ring_view.h"
#include "rules/child_manager.h"
#include "rules/progress.h"
#include "rules/supervisor.h"
#include "supervisorring/worker.h"
#include "term/answer.h"
#include "term/ordered_table.h"
#include "worker/native_process.h"

namespace supervisorring {

// The processes `<Sup>.GlobalSup` and `<Sup>.ChildManager` of a supervisor.
inline Term name_of_global_sup(const Term& sup) {
  return atom(std::string(sup.atom_name()) + ".GlobalSup");
}
inline Term name_of_child_manager(const Term& sup) {
  return atom(std::string(sup.atom_name()) + ".ChildManager");
}
inline const Term kSuperSupName = atom("Elixir.Supervisorring.App.Sup.SuperSup");
inline const Term kPeerName = atom("supervisorring_peer");

// For handing children over before this member leaves. A move takes milliseconds, but a `migrate`
// of the user's and one more try may take 30 s.
inline constexpr Duration kLeaveTimeout = std::chrono::seconds(30);
// A change that takes longer is answered {error, child_server_timeout}, as by the original.
inline constexpr Duration kChangeTimeout = std::chrono::seconds(10);
inline Term answer_to_change(const CallResult& result) {
  if (result.ok) return result.value;
  return error_answer(result.value.is_atom("timeout") ? atom("child_server_timeout")
                                                      : result.value);
}
// A list is made without members that take longer.
inline constexpr Duration kListTimeout = std::chrono::seconds(5);

class LocalSup;
class NanoRing;
class OlderMembers;
class TopSup;

// Where the data of the embedded store is when this member has left.
enum class DataLeft : std::uint8_t {
  here,         // so its files have to stay
  with_others,  // a member that stays has all of it
  not_copied,   // the same as `here`, although members stay that were to copy it
};

enum class SupervisorPhase : std::uint8_t { reading, running, restarting, down };

struct SupervisorState {
  SupervisorDefinition definition;  // the global supervisor learns its node where none was named
  const Term name;

  // Written by the global supervisor.
  SupervisorPhase phase = SupervisorPhase::reading;
  // While reading: what the last attempt said. When down: what ended it.
  std::string why;
  SupervisorFlags flags;
  SharedSpecs static_children;
  Term module;                      // whose migrate/3 carries a child's state; []: none
  std::vector<Term> handlers;       // modules on the definition's node
  std::unique_ptr<ChildList> list;  // of dynamic children; never null
  bool ended_by_intensity = false;
  // Why the last local supervisor ended; its process writes this.
  SupEndCause local_end = SupEndCause::stopped;
  std::optional<Instant> down_since;  // when the global supervisor ended

  // Written by the local supervisor.
  std::unique_ptr<Supervisor> local;  // null while the process does not run
  LocalSup* local_process = nullptr;  // the same
  PostBox local_box;
  // Written by the store: children that have restored one of several diverged states.
  std::vector<Term> diverged;

  // Written by the child manager. `manager` lives on while the local supervisor restarts.
  std::unique_ptr<SavedStates> saved;
  std::unique_ptr<ChildManager> manager;
  OlderMembers* older = nullptr;  // while `manager_box` is open
  Router router{*this};
  std::uint64_t times_fenced = 0;  // as far as the manager has been told
  PostBox manager_box;
  // The manager is spawned, and the local supervisor may get requests before it has started.
  bool manager_is_starting = false;
  Progress progress;  // of its starts and moves

  Owners owners;  // who owns the children now (who_owns.h)
  // The children that were terminated here while they had no owner, and the view in which they
  // were.
  std::unordered_map<Term, ViewNumber> terminated_without_owner;

  // Written by WhoOwns::leave_to_beams().
  std::string without_class;

  // Beside a BEAM: the supervisor's top process there has ended, so what runs here for it will end.
  bool gone = false;
  // Beside a BEAM: start_link waits there for the first children, at most until then.
  std::optional<Instant> up_until;

  bool runs() const { return phase == SupervisorPhase::running; }
  // A child on demand is in no list, unless the supervisor had it before it got that flag.
  bool is_unlisted(const Term& id) const { return flags.on_demand && !list->keeps(id); }
  bool is_static(const Term& id) const {
    return std::ranges::any_of(static_children,
                               [&](const SharedSpec& child) { return child->id == id; });
  }
};

// What is known of a connected node.
struct PeerInfo {
  std::optional<PeerHello> hello;
  Instant since{};  // of the connection
  // It has no supervisorring_peer, or has not said hello for too long.
  bool legacy = false;
  Term monitor;                      // of its supervisorring_peer
  bool has_no_such_process = false;  // the monitor says so
  bool leaving = false;              // it hands its children over
  Term key;                          // that it was told, see PeerHello
  Term store = {};                   // as Database::name() gives it, or [] for the embedded store

  // Calls and casts by {Sup, Id} are held there while the child moves
  // (erl/calls/supervisorring_gate.erl). The gate of release bc717d0 has another protocol.
  bool has_gate() const { return is_beam() && !hello->is_of_first_release; }
  bool is_beam() const { return hello && hello->kind.is_atom("beam"); }
  bool is_own_key(const Term& shown) const {
    return shown.is_reference() ? shown == key : hello && hello->is_of_first_release;
  }
  // REQUIRES: `hello` or `legacy` is set.
  PeerKind kind_for(const Term& supervisor) const {
    if (!hello) return PeerKind::legacy;
    if (!hello->runs(supervisor)) return PeerKind::lacks_it;
    return is_beam() ? PeerKind::by_hand : PeerKind::runs_it;
  }
};

struct SupervisionState {
  SupervisionState(RingView& view, const WorkerRegistry& registry, NativeRuntime& runtime,
                   const DatabaseOptions& options)
      : ring(view),
        workers(registry),
        native(runtime),
        database(options.connection ? std::make_unique<Database>(*this, options) : nullptr) {
    if (database) topics.push_back(database.get());
  }

  RingView& ring;
  const WorkerRegistry& workers;
  NativeRuntime& native;
  std::size_t max_starts = kMaxStartsInFlight;   // of one supervisor; set before the node starts
  std::size_t max_paused = handoff::kMaxPaused;  // likewise
  std::map<std::string, std::shared_ptr<SupervisorState>> supervisors;  // by name
  // Written by the peer process.
  OrderedTable<Term, PeerInfo> peers;
  std::unordered_set<Term> left;  // members that said so and are not connected any more
  PostBox peer_box;
  PostBox super_sup_box;
  PostBox top_sup_box;
  TopSup* top_sup = nullptr;  // while its box is open
  Duration migrate_timeout = kMigrateTimeout;
  Duration leave_timeout = kLeaveTimeout;
  PartitionPolicy partitions = PartitionPolicy::keep_all;
  std::size_t cluster_size = 0;  // as expected by the user; 0: unknown
  Host* host = &c_node_host();   // not owned
  // Not owned; set before the node starts. Null: the node has no ring of its own.
  NanoRing* nano_ring = nullptr;
  MoveRate move_rate;  // of children that move away, while this member is drained
  Draining draining{*this};
  Weights weights{*this};
  ConnectedNodes connected{*this};
  // The embedded store, which stays empty on a member with a database.
  ReplicatedLists lists{*this};
  EmbeddedStore records{*this};
  Checkpoints checkpoints{*this, records};
  const std::unique_ptr<Database> database;
  ChildLists& children = database ? static_cast<ChildLists&>(database->lists) : lists;
  Store& store = database ? static_cast<Store&>(database->store) : checkpoints;
  ViewDriver views{*this};
  DroppedStates dropped;
  AmbiguousExits ambiguous_exits;
  ChildFaults faults{*this};
  ClosureWarning closures;
  bool handoff_failed = false;  // this member has left children that another one was to take
  DataLeft data_left = DataLeft::here;
  // They are not owned. A member has to hear of the views before it hears of the maps.
  std::vector<PeerTopic*> topics{&views,   &draining, &weights,  &lists,
                                 &records, &faults,   &connected};
  WhoOwns who_owns{*this};

  SupervisorState* find(const Term& name) const {
    if (!name.is_atom()) return nullptr;
    const auto it = supervisors.find(std::string(name.atom_name()));
    return it == supervisors.end() ? nullptr : it->second.get();
  }
  // In order: it said that it leaves, and is not up since.
  bool has_left(const Term& node) const {
    const PeerInfo* const known = peer(node);
    return !ring.is_up(node) && (known ? known->leaving : left.contains(node));
  }
  const PeerInfo* peer(const Term& node) const {
    const auto it = peers.find(node);
    return it == peers.end() ? nullptr : &it->second;
  }
  // It runs this program, as this node does, as it has said, or as its place in the view shows.
  bool is_ours(const Term& node) const {
    const PeerInfo* const there = peer(node);
    return node == ring.self() || (there && there->hello) ||
           (views.view() && views.view()->find(node));
  }
  // Says how that member's store is known to differ from this one's. Empty: it is not.
  std::string other_store(const Term& node) const;
  // What a user asks of a supervisor on `node`. `max_children` holds for what users start, not for
  // what members hand over: they send {start_child, Spec}, as legacy members do.
  Term asked_by_user(const Term& node, const Term& request) const {
    return is_ours(node) && request.is_tagged("start_child", 2)
               ? tuple(atom("start_new_child"), request[1])
               : request;
  }
  void tell_of_failure(const ChildKey& child, const Term& reason, Duration delay) const {
    host->child_failed(child.supervisor, child.id, reason,
                       faults.quarantine(child) ? std::nullopt : std::optional(delay));
  }
  bool can_start(const ChildSpec& spec) const {
    return !workers.empty() && workers.resolve(spec.start);
  }
};

}  // namespace supervisorring
