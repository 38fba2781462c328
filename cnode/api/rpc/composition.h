// Composition: one whole node, with its membership, supervisors and the functions for other nodes.
//
// Create it, define() supervisors, then start the node. leave() hands the children over, tells the
// other members, and halts the node. Other nodes ask for that by supervisorring:leave/0,1, and for
// its state by status/0 (status.h).
#pragma once

#include <memory>
#include <vector>

#include "cluster/crdt/broken_invariant.h"
#include "cluster/gossip/membership.h"
#include "cluster/member/nano_ring.h"
#include "cluster/member/requests.h"
#include "cluster/member/resources.h"
#include "cluster/member/supervisor_definition.h"
#include "cluster/views/disk_marks.h"
#include "cluster/views/founding_ground.h"
#include "cluster/views/view_record.h"
#include "otp/node/node.h"
#include "otp/util/shared_function.h"
#include "placement/membership/connected_nodes.h"
#include "placement/owners/child_faults.h"
#include "storage/embedded/disk.h"
#include "storage/embedded/limits.h"
#include "storage/postgres/database.h"
#include "storage/postgres/store_record.h"
#include "storage/specs/replicated_lists.h"
#include "supervision/member/top_sup.h"
#include "supervision/port/port_attach.h"
#include "supervision/port/worker_probe.h"
#include "supervisorring/worker.h"
#include "worker/child/native_process.h"

namespace supervisorring {

struct CompositionConfig {
  CNodeOptions options;
  MembershipConfig ring;
  FoundingGround ground;
  bool learns_policy = false;  // The member has no setting, whatever `ring.partitions` says.
  JoinMode join_mode = JoinMode::listed;
  std::vector<SharedFunction<void(const RingChange&)>> on_ring_change;
  SharedFunction<void()> on_removed;  // empty: leaves, forgets and ends
  SharedFunction<void()> on_started;
  // If supervisors end more often, the node leaves with ExitStatus::top_intensity. none: a
  // supervisor that has ended is not started again here.
  std::optional<TopIntensity> top_intensity;
  std::optional<std::size_t> max_paused;  // the simulator lowers handoff::kMaxPaused
  // Shared by several nodes in one thread; none: the node has its own.
  std::shared_ptr<RingStore> rings;
  // The replicated list of children: what the disk holds, and the disk; not owned. Null: none.
  std::vector<replica::Row> children;
  ReplicatedLists::Disk* children_disk = nullptr;
  store::Disk* states_disk = nullptr;  // the same for the checkpoints
  store::Limits store_limits;
  DatabaseOptions database;  // it takes the place of both maps
  StoreRecord store_record;
  // What the file `views` holds.
  std::optional<ViewRecord> views;
  DirectoryId directory = DirectoryId::unknown;
  DiskMarks marks;         // what the file `marks` holds
  bool has_files = false;  // Composition::views_written() will be called
  bool is_behind = false;  // the file `behind` exists
  bool syncs_specs = false, syncs_checkpoints = false;  // They are acknowledged from the disks.
  ReadMemory read_memory = [] { return ResourceUsage{}; };
  ReadSystemResources system_resources = [] { return SystemResources{}; };
  // Returns why the HTTP port is not open, or "".
  SharedFunction<std::string()> http_error = [] { return std::string(); };
  // These name the files that were set aside as corrupt, or are "".
  std::string damaged_states, damaged_children;
  std::vector<ChildFault> crashes;  // what the file `crash` holds
  // Members of GenServerrings, as Serverrings has them.
  std::vector<Worker> serverrings;
  // The BEAM beside which the node runs; none: a C++ node.
  std::shared_ptr<const PortAttach> port;
  // If it is set, C++ children run in worker processes, whose classes go into this registry. It is
  // the one that the composition is given.
  WorkerRegistry* remote_classes = nullptr;
  bool has_libraries = false;
  MakeWorkerProbe make_worker_probe;
  Build build = Build::any;  // of the C++ children of a C node
};

class Composition {
 public:
  // Before node.start(). The composition and its arguments outlive the node's processes.
  Composition(Node& node, const WorkerRegistry& registry, NativeRuntime& runtime,
              CompositionConfig config);
  ~Composition();
  Composition(const Composition&) = delete;
  Composition& operator=(const Composition&) = delete;

  // Before node.start(). Error: the name is defined already.
  Result<bool> define(SupervisorDefinition);
  // On the node's thread. A second call changes nothing.
  void leave(ProcessContext&, LeaveCause);
  // The same: NanoRing has it.
  void looked_up(ProcessContext&, std::vector<Term> members);
  // The same: the disk has written the list of children up to this number.
  void list_written(ProcessContext&, std::int64_t number);
  // The same: the disk has attempted the next transaction of the checkpoints.
  void states_written(ProcessContext&, const std::optional<store::DiskError>&);
  // The same: the file `views` has this content now. nullopt: its write has failed.
  void views_written(ProcessContext&, const std::optional<Bytes>& content);
  // The same, or after the node has halted. It blocks until the disks have attempted all writes.
  void flush();
  // The same: the connection to the database reports this.
  void from_database(ProcessContext&, postgres::Purpose, const sql::Event&);
  // The same: a child has faulted, and the program is about to end.
  void record_fault(ProcessContext&, const ChildFault&, SharedFunction<void(bool is_stored)> then);
  // The node has left for good, and a member that stays has all that it had stored.
  bool has_left_its_data() const;
  bool is_told_to_forget() const;  // and has not merely been removed
  BrokenInvariant check_invariants() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace supervisorring
