#include "api/rpc/composition.h"

#include <utility>

#include "api/admin/cluster_requests.h"
#include "api/admin/encoded_request.h"
#include "api/admin/overview.h"
#include "api/admin/resolve_id.h"
#include "api/admin/status.h"
#include "api/data/backup_steps.h"
#include "api/data/delivery_pause.h"
#include "api/data/stored_pages.h"
#include "api/data/unowned_data.h"
#include "api/data/unserved_data.h"
#include "api/rpc/answers.h"
#include "api/rpc/api.h"
#include "api/rpc/public_forms.h"
#include "cluster/member/nano_ring.h"
#include "cluster/member/peer_messages.h"
#include "placement/watches/disk_watch.h"
#include "placement/watches/disk_witness.h"
#include "supervision/member/serverrings.h"
#include "supervision/member/shared_state.h"
#include "supervision/member/supervision.h"
#include "supervision/port/port_supervision.h"
#include "supervision/supervisor/local_sup.h"
#include "supervisorring/exit_status.h"

namespace supervisorring {

namespace {

constexpr std::size_t kMaxLeaveOptions = 8;
constexpr std::chrono::milliseconds kLongestLeave = std::chrono::hours(24);

// The children that a restarted port program adopts must not stop before the views have spoken.
MembershipConfig with_views(MembershipConfig ring, ViewDriver& views) {
  if (ring.resume) ring.majority = Majority::present;
  ring.sharing = [&views](const Term& node) { return views.claims().sharing_with(node); };
  return ring;
}

// Without a setting, a member starts as it ended. So it does not serve alone after a restart.
CompositionConfig with_first_policy(CompositionConfig config) {
  const auto& views = config.views;
  if (config.learns_policy && views && (views->voters.exist() || views->origin == Origin::learner))
    config.ring.partitions = PartitionPolicy::quorum;
  return config;
}

// A copy of a directory under another name may be a staging system. It would dial the members of
// its ring file and merge with them, so it goes by `join` alone.
CompositionConfig with_own_ring(CompositionConfig config) {
  if (!config.views) return config;
  const ViewRecord& views = *config.views;
  config.ring.is_sole_voter = views.cluster != ClusterId::none &&
                              views.voters.current.size() == 1 && !views.voters.changing() &&
                              !views.voters.name_of(views.replica).is_nil();

  const bool is_copy = views.directory != DirectoryId::unknown &&
                       config.directory != DirectoryId::unknown &&
                       views.directory != config.directory;
  auto& file = config.ring.ring_file;
  if (is_copy && file && !file->nodes.contains(config.ring.self)) file->nodes = {};
  return config;
}

ClusterIdentity identity_from(const CompositionConfig& config, const MemberSettings& settings) {
  const CNodeOptions& options = config.options;
  // A store in memory forgets its founding whenever all members stop.
  const bool founds_itself = options.bootstrap.empty()
                                 ? config.ground.is_development || options.store == "memory"
                                 : options.bootstrap == "auto";
  return {{.self = config.ring.self,
           .ground = config.ground,
           .founds_itself = founds_itself,
           .has_database = settings.has_database,
           .has_disk = config.has_files,
           .directory = config.directory},
          config.ring.partitions,
          config.views.value_or(ViewRecord{})};
}

}  // namespace

struct Composition::Impl {
  Impl(Node& the_node, const WorkerRegistry& registry, NativeRuntime& runtime,
       CompositionConfig given);

  void start_maps();
  void watch_disk();
  SetAside file_set_aside() const;
  void flush() const;
  NanoRingHooks hooks();
  Supervision::Top top();
  void may_join(ProcessContext&, std::vector<Term> members, NanoRingHooks::MayJoin then);
  void guard_said(ProcessContext&, const Result<bool>&);
  void define_functions();
  void leave(ProcessContext&, LeaveCause);
  RpcFunction answer_leave();
  Term status(ProcessContext&) const;

  Node& node;
  CompositionConfig config;
  RingView view;
  Supervision supervision;
  NanoRing nano_ring;
  Serverrings serverrings;
  std::unique_ptr<StateScan> scan;
  std::optional<UnownedData> unowned;
  UnservedData unserved;
  std::optional<DeliveryPause> pause;
  std::optional<BackupSteps> backup_steps;
  std::unique_ptr<PortSupervision> port;  // beside a BEAM
  std::optional<DiskWatch> disk;
  std::optional<DiskWitness> witness;
  Instant started{};
  std::string cannot_run;  // what the join guard said last; empty: this node can run everything
  std::optional<NodeEnd> gave_up;
  bool is_told_to_forget = false;
  bool guard_asked = false;  // with --force: a question is under way
};

Composition::Impl::Impl(Node& the_node, const WorkerRegistry& registry, NativeRuntime& runtime,
                        CompositionConfig given)
    : node(the_node),
      config(with_own_ring(with_first_policy(std::move(given)))),
      view(config.ring.self, config.rings),
      supervision(node, view, registry, runtime, top(), config.database),
      nano_ring(with_views(config.ring, supervision.state()->views), view, hooks()),
      serverrings(runtime, std::move(config.serverrings)),
      unserved(config.store_record, supervision.state()->stores.database.get(),
               config.database.location) {
  supervision.state()->settings.options = config.options;
  supervision.state()->identity = identity_from(config, supervision.state()->settings);
  if (config.max_paused) supervision.state()->settings.max_paused = *config.max_paused;
  nano_ring.add_to(node);
  supervision.state()->leave.timeout = detail::saturated(config.options.leave_timeout);
  supervision.state()->weights.set_own(config.options.weight);
  supervision.state()->settings.partitions_setting =
      config.learns_policy ? std::nullopt : std::optional(config.ring.partitions);
  if (config.ring.ring_file && config.ring.ring_file->nodes.members().size() <= 1)
    supervision.state()->policy.note_lone_past();
  supervision.state()->connected.set_mode(config.join_mode);
  supervision.state()->settings.nano_ring = &nano_ring;
  supervision.state()->memory_watch.set_source(config.read_memory);
  start_maps();
  if (config.has_files) watch_disk();
  supervision.state()->faults.set_build(config.build);
  supervision.state()->faults.start(std::move(config.crashes));
  supervision.state()->topics.push_back(&nano_ring);
  supervision.state()->topics.push_back(&unserved);
  define_functions();
  serverrings.add_to(node);
  if (config.port) {
    port = std::make_unique<PortSupervision>(
        node, supervision, config.port,
        [this](ProcessContext& context, LeaveCause cause) { leave(context, cause); });
    if (config.remote_classes != nullptr)
      port->use_worker_processes(*config.remote_classes,
                                 WorkerProcesses::HasLibraries{config.has_libraries},
                                 config.make_worker_probe);
    view.subscribe([this](const RingChange& change) { port->ring_changed(change); });
  }
  for (auto& hook : config.on_ring_change) view.subscribe(std::move(hook));
  node.at_start([this](ProcessContext& context) {
    started = context.time().now;
    unserved.refresh(context);
    if (config.on_started) config.on_started();
  });
}

void Composition::Impl::start_maps() {
  SupervisionState& all = *supervision.state();
  all.stores.lists.set_copies(config.options.list_copies);
  // A founded cluster also waits for a quorum. Any more would let a learner's disk stop the writes.
  const std::size_t least_disks = config.options.sync ? config.options.list_copies : 1;
  if (config.syncs_specs) all.stores.lists.set_sync(least_disks);
  const auto list = all.stores.lists.start(std::exchange(config.children, {}), config.children_disk,
                                           config.ring.seed + 1);
  if (!list) node.log(LogLevel::error, "the list of children on disk is not used: " + list.error());
  const std::size_t disks = config.syncs_checkpoints ? least_disks : 0;
  all.stores.records.start({config.states_disk, disks, config.store_limits}, config.ring.seed + 2);
}

void Composition::Impl::watch_disk() {
  SupervisionState& all = *supervision.state();
  const DiskWatch::Options options{config.is_behind, config.syncs_checkpoints, config.syncs_specs};
  all.topics.push_back(&disk.emplace(config.ring.self, all.views, all.stores, options));
  if (all.settings.has_database) return;
  // A member with voters may learn that its ring still runs under `quorum`.
  if (all.identity.uses_voters() || all.identity.voters().exist())
    all.stores.records.note_set_aside(file_set_aside());
  all.topics.push_back(
      &witness.emplace(all.identity, all.views, all.stores, std::move(config.marks)));
}

// A file that has been replaced by a complete one no longer counts.
SetAside Composition::Impl::file_set_aside() const {
  const Stores& stores = supervision.state()->stores;
  if (!config.views || !stores.records.has_disk()) return {};
  const Epoch epoch = first_epoch(config.views->installed);
  if (stores.copy_state() == store::CopyState::partial && !config.damaged_states.empty()) {
    const auto mark = config.marks.find(config.views->replica);
    return {config.damaged_states,
            {epoch, mark == config.marks.end() ? 0 : mark->second.checkpoints}};
  }
  if (stores.has_lost_specs() && !config.damaged_children.empty())
    return {config.damaged_children, {epoch}};
  return {};
}

void Composition::Impl::flush() const {
  supervision.state()->stores.lists.flush();
  supervision.state()->stores.records.replica().flush();
}

Supervision::Top Composition::Impl::top() {
  return {config.top_intensity, [this](ProcessContext& context, const std::string& why) {
            gave_up = NodeEnd{ExitStatus::top_intensity, why};
            leave(context, LeaveCause::fault);
          }};
}

NanoRingHooks Composition::Impl::hooks() {
  NanoRingHooks hooks;
  hooks.may_join = [this](ProcessContext& context, std::vector<Term> members,
                          NanoRingHooks::MayJoin then) {
    may_join(context, std::move(members), std::move(then));
  };
  hooks.ring_changed = [this](ProcessContext& context) { supervision.ring_changed(context); };
  hooks.prepare_leave = [this](ProcessContext& context, NanoRingHooks::Then then) {
    supervision.prepare_leave(context, [this, then = std::move(then)](ProcessContext& later) {
      if (witness) witness->save(later);
      if (!disk) return serverrings.stop(later, then);
      // The disk's answer comes in any process, but `then` belongs to this one.
      disk->after_sync(later, [this, then, pid = later.self()](ProcessContext& any) {
        any.run_in(pid, [this, then](ProcessContext& own) { serverrings.stop(own, then); });
      });
    });
  };
  hooks.left = [this]() -> std::optional<NodeEnd> {
    // A BEAM may end, and its program with it, as soon as it hears of this.
    if (!disk || !disk->has_stalled()) flush();
    if (!gave_up && supervision.state()->leave.data_left == DataLeft::not_copied)
      return NodeEnd{ExitStatus::handoff_failed,
                     "left the ring before any member that stays had all checkpoints. They are "
                     "still in this node's data directory: start it again, joining the others"};
    const std::size_t failed = supervision.state()->leave.failed_handoffs;
    supervision.state()->settings.host->handoffs_failed(failed);
    // A BEAM stops by itself, and takes any other status of its program for a fault.
    if (gave_up || config.port || failed == 0) return gave_up;
    return NodeEnd{ExitStatus::handoff_failed, "left the ring with " + std::to_string(failed) +
                                                   " children that were not handed off"};
  };
  hooks.all_ours = [this] { return supervision.state()->resolver.all_are_ours(); };
  hooks.children_run = [this] { return supervision.any_child_runs(); };
  hooks.tell = [](ProcessContext& context, const Term& node, const Term& body) {
    context.send(tuple(kPeerName, node), peer_message(context.self(), body));
  };
  if (config.port)
    hooks.sets_changed = [this](ProcessContext& context, const Membership& core) {
      port->sets_changed(context, core);
    };
  if (config.on_removed) hooks.removed = [this](ProcessContext&) { config.on_removed(); };
  return hooks;
}

// With --force the guard decides nothing. It is asked all the same, for the log and the status.
void Composition::Impl::may_join(ProcessContext& context, std::vector<Term> members,
                                 NanoRingHooks::MayJoin then) {
  if (!config.options.force) {
    return supervision.may_join(
        context, std::move(members),
        [this, then = std::move(then)](ProcessContext& later, Result<bool> may) {
          cannot_run = may ? "" : may.error();
          then(later, std::move(may));
        });
  }
  if (!std::exchange(guard_asked, true)) {
    supervision.may_join(
        context, std::move(members),
        [this](ProcessContext& later, Result<bool> may) { guard_said(later, may); });
  }
  then(context, true);
}

void Composition::Impl::guard_said(ProcessContext& context, const Result<bool>& may) {
  guard_asked = false;
  const std::string before = std::exchange(cannot_run, may ? "" : may.error());
  if (cannot_run == before) return;
  if (cannot_run.empty()) context.log(LogLevel::notice, "this node can run every supervisor again");
  else
    context.log(LogLevel::warning, "this node takes part only because of --force: " + cannot_run);
}

void Composition::Impl::define_functions() {
  SupervisionState& all = *supervision.state();
  define_api(node, supervision.state());
  scan = make_state_scan(all.stores, all.views);
  all.topics.push_back(&unowned.emplace(all.supervisors, all.views, all.stores, *scan));
  const StoreProxy proxy{all.supervisors, all.views, all.stores};
  define_stored_pages(node, *scan, *unowned, proxy);
  define_resolve_id(node, all.faults, *unowned, all.resolver, proxy);
  define_encoded_requests(node);
  all.topics.push_back(&pause.emplace(all.ring, all.stores.children, all.faults, all.views));
  all.dispatcher.set_bar([this](Instant now) { return pause->bars_deliveries(now); });
  all.views.set_restore_bar([this] { return pause->bars_calls(); });
  backup_steps.emplace(BackupParts{all.ring, all.identity, all.views, all.stores, all.supervisors,
                                   all.dispatcher, *unowned, *pause});
  all.topics.push_back(&*backup_steps);
  backup_steps->on_restored([this](ProcessContext& context) { unserved.restored(context); });
  define_backup(node, *backup_steps);
  define_cluster_requests(node, all.views, all.peers, all.supervisors, nano_ring,
                          all.merge.states());
  define_public_forms(node);
  define_clear(node, all.settings, all.ring, all.views, all.connected, all.stores);
  node.define_function(
      "supervisorring", "has_class", 1,
      [&all](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
        // A supervisor's start asks this, and must not wait for a slow load.
        if (all.native.remote() != nullptr && !all.native.remote()->knows_classes())
          return done(atom("loading"));
        done(Term::boolean(arguments[0].is_atom() && all.workers.has(arguments[0].atom_name())));
      },
      Callers::operators);
  node.define_function(
      "supervisorring", "join_connected", 2,
      [&all](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
        const Term &supervisor = arguments.front(), &nodes = arguments.back();
        if (!supervisor.is_atom() || !nodes.is_proper_list()) return done(bad_argument());
        all.connected.seek(context, supervisor);
        done(all.connected.awaited_among(nodes));
      },
      Callers::operators);
  node.define_function(
      "supervisorring", "status", 0,
      [this](ProcessContext& context, std::vector<Term>, RpcDone done) {
        serverrings.status(context, [status = status(context), done = std::move(done)](Term rings) {
          done(complete_status(status, std::move(rings)));
        });
      });
  define_overview(node, all.ring, all.supervisors, all.resolver,
                  [this](ProcessContext& context) { return status(context); });
  node.define_function("supervisorring", "leave", 0, answer_leave(), Callers::operators);
  node.define_function("supervisorring", "leave", 1, answer_leave(), Callers::operators);
}

// supervisorring:leave/0,1 answers ok, and then does as SIGTERM does. Its options are forget, which
// also leaves the ring's members, and {timeout_ms, N}.
RpcFunction Composition::Impl::answer_leave() {
  return [this](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
    const Term options = arguments.empty() ? Term::nil() : arguments[0];
    bool forget = false;
    Duration timeout = supervision.state()->leave.timeout;
    if (!options.is_proper_list() || options.size() > kMaxLeaveOptions)
      return done(RpcError{atom("error"), atom("badarg")});
    for (const Term& option : options.elements()) {
      const auto milliseconds =
          option.is_tagged("timeout_ms", 2) ? option[1].as_int64() : std::nullopt;
      if (option.is_atom("forget")) forget = true;
      else if (milliseconds && *milliseconds >= 0 && *milliseconds <= kLongestLeave.count())
        timeout = std::chrono::milliseconds(*milliseconds);
      else return done(RpcError{atom("error"), atom("badarg")});
    }
    supervision.state()->leave.timeout = timeout;
    context.log(LogLevel::notice, forget ? "this node is asked to leave and to forget the ring"
                                         : "this node is asked to leave");
    done(atom("ok"));
    leave(context, forget ? LeaveCause::forget : LeaveCause::stop);
  };
}

void Composition::Impl::leave(ProcessContext& context, LeaveCause cause) {
  is_told_to_forget = is_told_to_forget || cause == LeaveCause::forget;
  nano_ring.leave(context, cause);
}

Term Composition::Impl::status(ProcessContext& context) const {
  const Membership* const membership = nano_ring.membership();
  const Term of_member = status_term(context, *supervision.state());
  std::vector<Term::Pair> fields(of_member.pairs().begin(), of_member.pairs().end());
  if (const Term data = unowned->status(context.time().now); !data.is_nil())
    fields.emplace_back(atom("unowned"), data);
  if (pause->is_set()) fields.emplace_back(atom("paused"), atom("true"));
  if (pause->is_of_restore()) fields.emplace_back(atom("restoring"), atom("true"));
  if (const Term other = unrelated_cluster_term(*supervision.state()); !other.is_nil())
    fields.emplace_back(atom("unrelated_cluster"), other);
  if (const auto at = backup_steps->last_backup())
    fields.emplace_back(atom("last_backup"), integer(at->count()));
  if (witness && !witness->loss().empty())
    fields.emplace_back(atom("lost_writes"), binary(witness->loss()));
  if (const std::string error = config.http_error(); !error.empty())
    fields.emplace_back(atom("http_error"), binary(error));
  if (port && port->workers() != nullptr)
    fields.emplace_back(atom("workers"), port->workers()->status());
  const SystemResources system = config.system_resources();
  fields.emplace_back(atom("resources"), resources_term(*supervision.state(), system));
  if (!system.superseded.empty())
    fields.emplace_back(atom("superseded"), binary(system.superseded.front()));
  return with_program_status(
      Term::map(std::move(fields)), node, *supervision.state()->resolver.ring_of_all(),
      {context.time().now, context.time().now - started, config.options.published,
       config.options.force, cannot_run,
       membership == nullptr ? std::vector<Term>() : membership->other_format(),
       config.port != nullptr, unwritten_maps(*supervision.state()),
       disk ? disk->health(context.time().now) : DiskHealth{}, unserved.lines()});
}

Composition::Composition(Node& node, const WorkerRegistry& registry, NativeRuntime& runtime,
                         CompositionConfig config)
    : impl_(std::make_unique<Impl>(node, registry, runtime, std::move(config))) {}
Composition::~Composition() = default;

Result<bool> Composition::define(SupervisorDefinition definition) {
  return impl_->supervision.define(std::move(definition));
}
void Composition::leave(ProcessContext& context, LeaveCause cause) { impl_->leave(context, cause); }
void Composition::looked_up(ProcessContext& context, std::vector<Term> members) {
  impl_->nano_ring.looked_up(context, std::move(members));
}
void Composition::list_written(ProcessContext& context, std::int64_t number) {
  impl_->supervision.state()->stores.lists.persisted(context, number);
  if (impl_->disk) impl_->disk->written(context);
}
void Composition::states_written(ProcessContext& context,
                                 const std::optional<store::DiskError>& error) {
  impl_->supervision.state()->stores.records.written(context, error);
  if (impl_->disk) impl_->disk->written(context);
}
void Composition::views_written(ProcessContext& context, const std::optional<Bytes>& content) {
  impl_->supervision.state()->views.file_written(context, content);
}
void Composition::flush() { impl_->flush(); }

void Composition::from_database(ProcessContext& context, postgres::Purpose purpose,
                                const sql::Event& event) {
  impl_->supervision.state()->stores.database->handle_event(context, purpose, event);
  impl_->unserved.refresh(context);
}

void Composition::record_fault(ProcessContext& context, const ChildFault& fault,
                               SharedFunction<void(bool)> then) {
  SupervisionState& all = *impl_->supervision.state();
  all.faults.record(context, fault,
                    [&all, then = std::move(then)](ProcessContext&, const StoreResult& result) {
                      all.stores.lists.flush();
                      then(static_cast<bool>(result));
                    });
}

bool Composition::has_left_its_data() const {
  const SupervisionState& all = *impl_->supervision.state();
  return impl_->nano_ring.forgets() && all.leave.data_left == DataLeft::with_others;
}

bool Composition::is_told_to_forget() const { return impl_->is_told_to_forget; }

BrokenInvariant Composition::check_invariants() const {
  const SupervisionState& all = *impl_->supervision.state();
  if (const auto broken = all.stores.records.replica().outbox().check_invariants()) return broken;
  for (const auto& [name, sup] : all.supervisors) {
    if (sup->local_process == nullptr) continue;
    if (const auto broken = sup->local_process->parts().table.check_invariants(*sup->local))
      return broken;
    if (const auto broken = sup->manager ? sup->manager->check_invariants() : std::nullopt)
      return broken;
  }
  if (const auto broken = all.identity.check_invariants()) return broken;
  return all.views.core().check_invariants();
}

}  // namespace supervisorring
