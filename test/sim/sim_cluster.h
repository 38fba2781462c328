// SimCluster: whole members on a SimNetwork, in one thread and in virtual time. One seed, one run.
//
// start() members, let time go on with advance(), look at them or ask them. Each member is all that
// `ringnode run` is, but for its sockets, clock, files and threads. All run the supervisor
// `counters`, whose children are C++ counters. Its handler names the counters of name() as well.
// Legacy members and BEAM members run it with counters of their own kind.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/rpc/composition.h"
#include "counter_state.h"
#include "otp/util/shared_function.h"
#include "sim_disk.h"
#include "sim_network.h"
#include "sim_state_disk.h"
#include "supervisorring/worker.h"
#include "worker/child/native_process.h"
#include "worker/threads/inline_worker_pool.h"

namespace supervisorring::sim {

struct SimClusterOptions {
  std::uint64_t seed = 1;
  int children = 12;  // named and registered c1, c2, ...
  // Without this setting, members are in production, keep their list and their states in files, and
  // sync them. That overrides `keeps_list`, `states_on_disk`, `sync` and `has_files`.
  std::optional<PartitionPolicy> partitions = {};
  std::string strategy = "one_for_one";
  // If given, members read the supervisor from the node dev@h, which answers each question after
  // this time.
  SharedFunction<Duration()> definition_after;
  std::optional<HashFormat> definition_format;  // by which dev@h hashes; none: it does not say
  // The supervisor names no handler: members keep the list of added children, each on its SimDisk.
  bool keeps_list = false;
  bool saves = false;  // counters answer an increment after a checkpoint
  // A child is added when it is on two disks, and each write takes so long.
  std::optional<Duration> list_sync;
  bool journals = false;    // see counter_state.h
  bool registered = true;   // false: counters have no names, and are called by their ids
  bool stop_first = false;  // the order of handoffs
  bool migrates = true;     // the supervisor's module has migrate/3 on BEAM members
  SharedFunction<void(const std::string& line)> trace =
      {};                       // of the counters' journals; empty: none
  bool states_on_disk = false;  // REQUIRES: `keeps_list`
  bool sync = false;            // children and checkpoints are acknowledged from the disks
  std::optional<std::size_t> max_paused = {};  // in place of handoff::kMaxPaused
  // If given, the counters are servers on demand. REQUIRES: no `children`, and not `saves`.
  std::optional<std::chrono::milliseconds> passivate_after = {};
  std::size_t cluster_size = 0;
  Bank bank = Bank::none;
  bool has_rows = false;  // REQUIRES: `bank`
  // The file `views` is written in the background, and members watch their disks. REQUIRES:
  // `states_on_disk`.
  bool has_files = false;
  Duration longest_write = kLongestWrite;
  bool has_large_states = false;  // see counter_state.h
  bool fetches_whole = false;     // A member that catches up gets each state whole, in one page.
  bool has_spare = false;         // C nodes also run a supervisor without children.
  bool bootstraps = true;         // Without `partitions`, the first member that starts is told to.
  bool has_conflict = true;       // The C++ counters merge their states.
  bool beams_have_classes = false;       // Their servers on demand are C++ objects too.
  std::uint64_t memory_for_servers = 0;  // So many fill a member's memory. 0: it is not known.
};

inline constexpr const char* kSupervisor = "counters";

class SimCluster {
 public:
  explicit SimCluster(SimClusterOptions options = {});
  ~SimCluster();

  SimNetwork& network() { return net_; }
  const SimNetwork& network() const { return net_; }

  // Starts a new member, or one that comes back with the files it left. `join`: a member to join
  // by, or "". `resume`: the sets of a ring that was formed before (cluster/gossip/membership.h).
  struct Starting {
    bool has_workers = true, force = false;
    std::optional<HashFormat> format;
    std::optional<MembershipConfig::Sets> resume;
    bool learns_policy = false;  // as without --partitions
  };
  void start(const std::string& name, const std::string& join = "") {
    start(name, join, Starting{});
  }
  void start(const std::string& name, const std::string& join, const Starting& how);
  void start(const std::string& name, const std::vector<std::string>& join,
             const Starting& how = {true, false, {}, {}, false});
  // Starts a BEAM member (sim_beam.h). REQUIRES: `definition_after` and `keeps_list` are set, and
  // `registered` is not.
  void start_beam(const std::string& name, const std::vector<std::string>& join) {
    start_beam(name, join, Application{});
  }
  struct Application {
    std::string supervisor = kSupervisor;
    JoinMode join_mode = JoinMode::listed;
    bool is_in_development = false;
  };
  void start_beam(const std::string& name, const std::vector<std::string>& join,
                  const Application&);
  // Kills the port program of a BEAM member. The next one starts after that time.
  void kill_program(const std::string& name, Duration down);
  // Starts a legacy member (sim_legacy.h), new or with its ring file. As an operator would,
  // add_to_ring() then adds it to the ring.
  void start_legacy(const std::string& name);
  void add_to_ring(const std::string& name, const std::string& by);
  // For members that are started from then on.
  enum class Bootstrap : bool { by_itself, manual };
  void set_partitions(std::optional<PartitionPolicy> setting,
                      Bootstrap how = Bootstrap::by_itself) {
    options_.partitions = setting;
    bootstrap_ = how;
  }
  void set_cluster_size(std::size_t size) { options_.cluster_size = size; }
  // Likewise. A release defines which static children there are, and one field of their specs.
  struct Release {
    int first_child = 1;
    int shutdown_ms = 2000;
  };
  void set_release(Release release) { release_ = release; }
  void crash(const std::string& name);                        // as by SIGKILL
  void leave(const std::string& name, bool forget = false) {  // as by SIGTERM
    leave(name, forget ? LeaveCause::forget : LeaveCause::stop);
  }
  void leave(const std::string& name, LeaveCause);
  bool runs(const std::string& name) const { return members_.contains(name); }
  const SimClusterOptions& options() const { return options_; }
  std::vector<std::string> running() const;
  bool is_legacy(const std::string& name) const {
    return !members_.at(name)->composition && !is_beam(name);
  }
  bool is_beam(const std::string& name) const { return members_.at(name)->is_beam; }
  // Calls supervisorring:`function` on a member. `then` gets the answer in the process that asked.
  // If the member ends before, `then` is never called.
  using Answered = SharedFunction<void(ProcessContext&, const Term& answer)>;
  void order(const std::string& name, const std::string& function, std::vector<Term> arguments,
             Answered then);
  // No callback of the member's children runs until then.
  void slow_children(const std::string& name, Instant until) {
    members_.at(name)->slow_until = until;
  }
  // Each write that the member begins from now on takes so much longer.
  void slow_disk(const std::string& name, Duration by) { disk_delays_[name] = by; }
  // Gives up the former disks of these members by force, as the status of `by` advises.
  void accept_loss(const std::string& by, const std::vector<std::string>& names);
  void set_disk_fault(const std::string& name, DiskFault);
  // While it is set, the init of every counter fails on the member.
  void fail_starts(const std::string& name, bool fail) {
    members_.at(name)->counters->starts_fail = fail;
  }
  // The view that follows is an amendment, which does not concern the counters. REQUIRES:
  // `has_spare`, and the member is a C node.
  void restart_spare(const std::string& name);
  // Calls supervisorring:call/4 from that process.
  static void call_by_id(ProcessContext&, const std::string& id, const Term& request,
                         CallContinuation then);

  // ---- looking, without a message -----------------------------------------------------------
  // What the member's RingView said last; empty before the first time.
  const RingChange& view(const std::string& name) const { return members_.at(name)->view; }
  // The counters that exist on the member, each as often as it does. Those that arrive or stop at
  // the moment count too.
  const std::multiset<std::string>& copies(const std::string& name) const {
    return *members_.at(name)->copies;
  }
  // Tells whether the member's last run has ended with Composition::has_left_its_data().
  bool has_left_its_data(const std::string& name) const { return left_data_.contains(name); }
  const Executions& executions() const { return *executions_; }

  // Of a member that has ever been started.
  const SimDisk& disk(const std::string& name) const {
    return static_cast<const SimDisk&>(*disks_.at({name, StoredMap::children}));
  }
  void lose_list(const std::string& name) { for_disks_of(name, &SlowDisk::lose); }
  // Gives a stopped member another children.db.
  void replace_list(const std::string& name, const std::vector<replica::Row>& rows) {
    static_cast<SimDisk&>(*disks_.at({name, StoredMap::children})).replace(rows);
  }
  SimStateDisk& states_of(const std::string& name);
  void flip_bit(const std::string& name);  // on that disk
  // Gives a new member the files of another. Only a volume that is moved stays the same directory.
  enum class Volume : bool { moved, copied };
  void copy_directory(const std::string& from, const std::string& to, Volume);
  void copy_checkpoints(const std::string& from, const std::string& to);
  bool anybody_knows(const std::string& id, SimDisk::Knows what) const;

  void advance(Duration by);
  bool run_until(const SharedFunction<bool()>& condition, Duration at_most);

  // ---- asking, from the member `from`; time goes on until the answer is there ---------------
  // `to`: a local name, {Name, Node}, or another term that a call can go to. nullopt: no answer.
  std::optional<Term> call(const std::string& from, const Term& to, const Term& request);
  Term rpc(const std::string& from, const char* function,
           std::vector<Term> arguments);  // as order()
  std::vector<std::string> up(const std::string& name);
  // The owner of a counter as `from` sees it. The functions below it call the counter there.
  std::optional<std::string> owner(const std::string& from, const std::string& id);
  std::optional<Term> ask(const std::string& from, const std::string& id, const Term& request);
  std::optional<std::int64_t> count(const std::string& from, const std::string& id);
  std::optional<std::int64_t> increment(const std::string& from, const std::string& id);
  void crash_child(const std::string& from, const std::string& id);
  // Asks the child manager of `from` to run a function, which no C++ node can. Returns its answer.
  std::optional<Term> onnode(const std::string& from, const std::string& id);
  std::vector<std::string> ids() const;
  // For start_child.
  static Term spec_of(const std::string& id, bool registered = true);

  // From its next question on, the handler names this counter, or no longer does.
  void name(const std::string& id) { named_->insert(id); }
  void unname(const std::string& id) { named_->erase(id); }

 private:
  // Says when it has work or results, so that a great cluster need not be searched for them.
  class Pool : public InlineWorkerPool {
   public:
    explicit Pool(SharedFunction<void()> busy, SharedFunction<void()> wake)
        : InlineWorkerPool(std::move(wake)), busy_(std::move(busy)) {}
    void schedule(std::shared_ptr<Strand> strand) override {
      busy_();
      InlineWorkerPool::schedule(std::move(strand));
    }

   private:
    SharedFunction<void()> busy_;
  };
  struct Member {
    Member(SharedFunction<void()> busy, SharedFunction<void()> wake)
        : pool(std::move(busy), std::move(wake)), runtime(pool) {}
    WorkerRegistry registry;
    Pool pool;
    NativeRuntime runtime;
    bool results = false;
    Instant slow_until{};
    RingChange view;
    std::shared_ptr<std::multiset<std::string>> copies =
        std::make_shared<std::multiset<std::string>>();
    std::shared_ptr<CounterHome> counters = std::make_shared<CounterHome>();
    bool is_beam = false;
    std::unique_ptr<Composition> composition;  // of a C node
  };

  struct Unanswered {
    Instant at;
    RpcDone done;
  };

  Term specs() const;
  SupervisorDefinition definition() const;
  ResourceUsage memory_of(const std::string& name) const;
  void bootstrap_once(const std::string& name);
  void start_source();
  void answer_definitions();
  Member& add_member(const std::string& name);
  CompositionConfig configure(const std::string& name, const std::vector<std::string>& join);
  void read_files(const std::string& name, CompositionConfig& config);
  using DiskName = std::pair<std::string, StoredMap>;
  SlowDisk* disk_of(const DiskName&);
  void for_disks_of(const std::string& name, void (SlowDisk::*what)());
  DiskFault fault_of(const DiskName&) const;
  bool is_stuck(const DiskName&) const;
  void finish_writes(const std::string& name);
  void write_disks();
  void run_workers();
  bool may_work(const std::string& name, const Member& member) const;
  Duration until_next_turn(Instant end) const;
  void bury_halted();
  std::optional<Term> await(const std::string& from,
                            const SharedFunction<void(ProcessContext&, CallContinuation)>& ask);

  SimClusterOptions options_;
  Release release_;
  Bootstrap bootstrap_ = Bootstrap::by_itself;
  std::shared_ptr<std::set<std::string>> named_ = std::make_shared<std::set<std::string>>();
  const std::shared_ptr<RingStore> rings_ = std::make_shared<RingStore>();
  const std::shared_ptr<Executions> executions_ = std::make_shared<Executions>();
  SimNetwork net_;
  std::map<DiskName, std::unique_ptr<SlowDisk>> disks_;
  std::map<std::string, Duration> disk_delays_;
  std::map<std::string, DiskFault> disk_faults_;
  std::map<std::string, DirectoryId> directories_;
  std::int64_t last_directory_ = 0;
  std::set<std::string> left_data_;
  std::set<DiskName> writing_;  // the disks that have writes under way
  std::map<std::string, std::unique_ptr<Member>> members_;
  std::set<std::string> busy_;  // members whose pools may have work or results
  std::uint64_t halts_seen_ = 0;
  std::vector<Unanswered> unanswered_;  // questions to dev@h
};

}  // namespace supervisorring::sim
