#include "sim_cluster.h"

#include <algorithm>

#include "cluster/gossip/ring_message.h"
#include "cluster/member/requests.h"
#include "describe.h"
#include "sim_beam.h"
#include "sim_legacy.h"
#include "sim_state_disk.h"
#include "supervisorring/durable_terms.h"

namespace supervisorring::sim {
namespace {

// How long the worker threads take for their work.
constexpr Duration kTurn = std::chrono::microseconds(200);
constexpr const char* kSource = "dev@h";

// A counter. Its argument is its id, by which it is among its member's copies from init to its end.
class Counter : public GenServer {
 public:
  explicit Counter(std::shared_ptr<const CounterHome> home) : home_(home), state_(home, Term()) {}
  ~Counter() override {
    if (!id_.empty()) home_->copies->erase(home_->copies->find(id_));
  }

 private:
  InitResult init(const Term& argument) override {
    if (home_->starts_fail) throw Exit{atom(kStartRefused)};
    id_ = std::string(argument.atom_name());
    home_->copies->insert(id_);
    state_ = CounterState(home_, argument);
    // This read is a part of the start, so the candidate of a handoff makes it too.
    if (id_.back() % 2 == 0) check_last_row();
    return ok();
  }
  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_atom("crash")) return stop(atom("crash"));
    if (request.is_atom("epoch")) {
      process().epoch([this, from](const Answer& answer) {
        if (answer.ok) reply(from, answer.value);  // else it is moving away
      });
      return noreply();
    }
    if (request.is_tagged("reply_after", 2)) {
      process().send_after(std::chrono::milliseconds(request[1].to_int64()),
                           tuple(atom("reply_to"), from.term));
      return noreply();
    }
    for (const Term& each : state_.posts_for(request)) post(each);
    const Term count = state_.handle(request);
    put_rows();
    if (home_->saves && CounterState::is_increment(request)) return reply(count).after_checkpoint();
    return reply(count);
  }
  Reaction handle_cast(const Term& request) override {
    if (request.is_atom("crash") || (request.is_tuple() && !state_.receive(request)))
      throw Exit{atom("crashed")};
    put_rows();
    return noreply();
  }
  Reaction handle_info(const Term& message) override {
    if (message.is_tagged("reply_to", 2)) {
      reply(From{message[1]}, atom("ok"));
      return noreply();
    }
    const bool is_timer =
        message.is_tuple(1) || message.is_tagged("fired", 2) || message.is_tagged("latest", 2);
    return is_timer ? handle_cast(message) : GenServer::handle_info(message);
  }
  static void post(const Term& what) {
    if (what[0].is_atom("tell")) return durable::tell(what[1], what[2], what[3]);
    durable::When when = durable::after(std::chrono::milliseconds(what[3].to_int64()));
    if (what[4] != integer(0)) when.every = std::chrono::milliseconds(what[4].to_int64());
    durable::schedule(what[1], when, what[2]);
  }
  void put_rows() {
    check_last_row();
    for (const auto& [position, entry] : state_.take_new_rows())
      durable::put_row(kJournalRows, position, entry);
  }
  void check_last_row() {
    if (!state_.has_rows() || std::exchange(has_read_rows_, true)) return;
    durable::rows(kJournalRows, durable::RowRange().last(1), [this](const auto& rows) {
      std::vector<JournalRow> found;
      for (const auto& [key, value] : rows) found.push_back({key.to_int64(), value});
      state_.check_last_row(found);
    });
  }
  std::optional<Term> save_state() override { return state_.save(); }
  void load_state(const Term& state) override { state_.load(state); }
  void conflict(const Term& other_state) override {
    if (home_->has_conflict) state_.merge(other_state);
    else GenServer::conflict(other_state);
  }

  const std::shared_ptr<const CounterHome> home_;
  CounterState state_;
  std::string id_;
  bool has_read_rows_ = false;
};

constexpr const char* kSpare = "spare";

std::string spec_text(const std::string& id, bool registered = true, int shutdown_ms = 2000) {
  return "{" + id + ", {gen_server, start_link, [" + (registered ? "{local, " + id + "}, " : "") +
         "counter, " + id + ", []]}, permanent, " + std::to_string(shutdown_ms) +
         ", worker, [counter]}";
}

// The handler of all members.
class Handler : public ChildHandler {
 public:
  explicit Handler(std::shared_ptr<const std::set<std::string>> named) : named_(std::move(named)) {}
  std::vector<ChildSpec> get_all() override {
    std::vector<ChildSpec> specs;
    for (const std::string& id : *named_)
      specs.push_back(
          std::get<ChildSpec>(check_child_spec(parse_term(spec_text(id)).value(), std::nullopt)));
    return specs;
  }
  Term add(const ChildSpec&) override { return atom("ok"); }
  Term del(const Term&) override { return atom("ok"); }

 private:
  std::shared_ptr<const std::set<std::string>> named_;
};

// Waits for the answer to onnode().
class Asker : public Process {
 public:
  explicit Asker(std::shared_ptr<std::optional<Term>> answer) : answer_(std::move(answer)) {}
  void handle_message(ProcessContext&, const Term& message) override {
    if (message.is_tuple(3)) *answer_ = message[2];
  }

 private:
  std::shared_ptr<std::optional<Term>> answer_;
};

}  // namespace

SimCluster::SimCluster(SimClusterOptions options) : options_(options), net_(options.seed) {
  if (!options_.partitions)
    options_.keeps_list = options_.states_on_disk = options_.sync = options_.has_files = true;
  if (!options_.has_files) return;
  net_.write_views_by([this](const std::string& name, const std::string& file, Bytes content) {
    static_cast<SimViewFile*>(disk_of({name, StoredMap::views}))
        ->write(file, std::move(content), net_.files(name));
  });
}

SimCluster::~SimCluster() {
  for (const std::string& name : running()) crash(name);
}

std::vector<std::string> SimCluster::running() const {
  std::vector<std::string> names;
  for (const auto& [name, member] : members_) names.push_back(name);
  return names;
}

std::vector<std::string> SimCluster::ids() const {
  std::vector<std::string> names;
  for (int i = 0; i < options_.children; ++i)
    names.push_back("c" + std::to_string(release_.first_child + i));
  return names;
}

// What the supervisor's Module:init(Arg) answers.
Term SimCluster::specs() const {
  if (options_.passivate_after)
    return parse_term("{ok, {#{on_demand => counter, passivate_after => " +
                      std::to_string(options_.passivate_after->count()) + "}, []}}")
        .value();
  std::string specs;
  for (const std::string& id : ids())
    specs += (specs.empty() ? "" : ", ") + spec_text(id, options_.registered, release_.shutdown_ms);
  const std::string flags = options_.stop_first
                                ? "#{strategy => " + options_.strategy +
                                      ", intensity => 10, period => 5, handoff => stop_first}"
                                : "{" + options_.strategy + ", 10, 5}";
  return parse_term("{ok, {" + flags + ", [" + specs + "]}}").value();
}

SupervisorDefinition SimCluster::definition() const {
  if (options_.definition_after)
    return {atom(kSupervisor), RemoteDefinition{atom("my_sup"), atom(kSource), Term()}};
  LocalDefinition local;
  auto init = check_init(atom(kSupervisor), specs());
  auto& checked = std::get<SupervisorInit>(init);
  local.flags = checked.flags;
  local.children = std::move(checked.children);
  if (!options_.keeps_list) local.handler = std::make_shared<Handler>(named_);
  return {atom(kSupervisor), std::move(local)};
}

Term SimCluster::spec_of(const std::string& id, bool registered) {
  return parse_term(spec_text(id, registered)).value();
}

void SimCluster::start_source() {
  NodeConfig config;
  config.name = kSource;
  config.cookie = "secret";
  config.epmd_host = host_of(kSource);
  Node& source = net_.add_node(std::move(config));
  source.define_function(
      "my_sup", "init", 1, [this](ProcessContext&, std::vector<Term>, RpcDone done) {
        unanswered_.push_back({net_.time().now + options_.definition_after(), std::move(done)});
      });
  if (const auto format = options_.definition_format) {
    source.define_function(
        "erlang", "term_to_binary", 1,
        [format = *format](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
          done(Term::binary(external_form(arguments[0], format)));
        });
  }
  net_.start(kSource);
}

void SimCluster::answer_definitions() {
  for (auto it = unanswered_.begin(); it != unanswered_.end();) {
    if (it->at > net_.time().now) {
      ++it;
      continue;
    }
    net_.run(kSource, [&](ProcessContext&) { it->done(specs()); });
    it = unanswered_.erase(it);
  }
}

void SimCluster::start(const std::string& name, const std::string& join, const Starting& how) {
  start(name, join.empty() ? std::vector<std::string>() : std::vector<std::string>{join}, how);
}

SimCluster::Member& SimCluster::add_member(const std::string& name) {
  if (options_.definition_after && !net_.exists(kSource)) start_source();
  auto& member = members_[name];
  const auto busy = [this, name] { busy_.insert(name); };
  member = std::make_unique<Member>(busy, [busy, &slot = member] {
    slot->results = true;
    busy();
  });
  left_data_.erase(name);
  member->runtime.set_clock([this, name] { return net_.time_on(name); });
  *member->counters = {name,          options_.saves, options_.journals, false,
                       options_.bank, member->copies, executions_,       {}};
  member->counters->has_large_states = options_.has_large_states;
  member->counters->has_rows = options_.has_rows;
  member->counters->has_conflict = options_.has_conflict;
  if (options_.trace)
    member->counters->trace = [this](const std::string& line) {
      options_.trace(stamp(net_.time().now) + " " + line);
    };
  return *member;
}

CompositionConfig SimCluster::configure(const std::string& name,
                                        const std::vector<std::string>& join) {
  CompositionConfig composition;
  composition.ring.self = atom(name);
  composition.ring.partitions = options_.partitions.value_or(PartitionPolicy::keep_all);
  composition.learns_policy = !options_.partitions;
  composition.ground.is_development = options_.partitions.has_value();
  if (bootstrap_ == Bootstrap::manual) composition.options.bootstrap = "manual";
  composition.ring.seed = net_.random();
  composition.rings = rings_;
  for (const std::string& member_to_ask : join)
    composition.ring.join.push_back(atom(member_to_ask));
  read_files(name, composition);
  auto* const children = static_cast<SimDisk*>(disk_of({name, StoredMap::children}));
  auto* const states = static_cast<SimStateDisk*>(disk_of({name, StoredMap::states}));
  composition.children_disk = children, composition.states_disk = states;
  if (states) states->open();
  if (states && states->has_set_aside()) composition.damaged_states = kStatesSetAside;
  if (children) composition.children = children->rows();
  // Small enough for a run to have deltas, evictions, collected tombstones and rows in pages.
  composition.store_limits = {.page_records = 64,
                              .page_rows = 8,
                              .unwritten_pages = 64,  // Else a slow disk takes 300 rows a second.
                              .few_row_bytes = 256,
                              .edit_log_bytes = 100'000,
                              .segment_length = 16,
                              .cache_bytes = 20'000,
                              .ticks_per_age = 20};
  // With patches, even busy states would change more slowly than they are fetched.
  if (options_.fetches_whole) {
    composition.store_limits.page_rows = store::Limits{}.page_rows;
    composition.store_limits.edit_log_bytes = 0;
  }
  composition.syncs_specs = options_.list_sync.has_value() || options_.sync;
  composition.options.sync = composition.syncs_specs && options_.partitions.has_value();
  composition.syncs_checkpoints = options_.sync;
  composition.options.cluster_size = static_cast<unsigned>(options_.cluster_size);
  composition.max_paused = options_.max_paused;
  composition.read_memory = [this, name] { return memory_of(name); };
  composition.on_ring_change.push_back(
      [view = &members_.at(name)->view](const RingChange& change) { *view = change; });
  return composition;
}

void SimCluster::start(const std::string& name, const std::vector<std::string>& join,
                       const Starting& how) {
  Member& member = add_member(name);
  if (how.has_workers)
    member.registry.add("counter",
                        [home = member.counters] { return std::make_unique<Counter>(home); });
  NodeConfig config;
  config.name = name;
  config.cookie = "secret";
  config.epmd_host = host_of(name);
  Node& node = net_.add_node(std::move(config), &member.pool);

  CompositionConfig composition = configure(name, join);
  composition.options.force = how.force;
  composition.ring.format = how.format;
  composition.ring.resume = how.resume;
  composition.learns_policy |= how.learns_policy;
  if (how.learns_policy) composition.ring.partitions = PartitionPolicy::keep_all;
  member.composition =
      std::make_unique<Composition>(node, member.registry, member.runtime, std::move(composition));
  member.composition->define(definition()).value();
  if (options_.has_spare) {
    LocalDefinition spare;
    spare.flags.period = 1;
    member.composition->define({atom(kSpare), std::move(spare)}).value();
  }
  net_.check_after_each_input(name, [&member] { return member.composition->check_invariants(); });
  net_.start(name);
  bootstrap_once(name);
}

void SimCluster::bootstrap_once(const std::string& name) {
  if (!options_.partitions && std::exchange(options_.bootstraps, false))
    order(name, "cluster", {atom("bootstrap")}, [](ProcessContext&, const Term&) {});
}

ResourceUsage SimCluster::memory_of(const std::string& name) const {
  return {.used = copies(name).size(), .limit = options_.memory_for_servers};
}

void SimCluster::restart_spare(const std::string& name) {
  net_.run(name, [](ProcessContext& context) {
    if (const auto manager = context.whereis(name_of_child_manager(atom(kSpare))))
      context.exit_signal(*manager, atom("kill"));
  });
}

void SimCluster::start_beam(const std::string& name, const std::vector<std::string>& join,
                            const Application& application) {
  Member& member = add_member(name);
  member.is_beam = true;
  const Term init = specs()[1];
  const auto add_class = [home = member.counters](WorkerRegistry& registry) {
    registry.add("counter", [home] { return std::make_unique<Counter>(home); });
  };
  const auto configure_beam = [this, name, join, application] {
    CompositionConfig config = configure(name, join);
    config.join_mode = application.join_mode;
    config.ground.is_development |= application.is_in_development;
    config.ground.language = NodeLanguage::elixir;
    return config;
  };
  make_beam(net_.add_node(name),
            {atom(application.supervisor), atom("my_sup"), init[0], init[1], options_.migrates,
             member.counters, configure_beam, [this, name] { left_data_.insert(name); },
             [this, name] { for_disks_of(name, &SlowDisk::crash); },
             options_.beams_have_classes ? std::function(add_class) : nullptr});
  net_.start(name);
  bootstrap_once(name);
}

void SimCluster::kill_program(const std::string& name, Duration down) {
  net_.run(name, [down](ProcessContext& context) { beam_kill_program(context, down); });
  members_.at(name)->view.settled = false;
  for_disks_of(name, &SlowDisk::crash);
}

void SimCluster::start_legacy(const std::string& name) {
  auto& member = members_[name];
  member = std::make_unique<Member>([] {}, [] {});
  const Term init = specs()[1];
  LegacyConfig legacy{kSupervisor, init[0], init[1], std::nullopt, member->copies, &member->view};
  const auto file = net_.files(name).find(kRingFileName);
  if (file != net_.files(name).end()) {
    auto node_set = decode_whole(file->second);
    if (node_set) legacy.ring_file = *std::move(node_set);
  }
  make_legacy(net_.add_node(name), std::move(legacy));
  net_.start(name);
}

void SimCluster::add_to_ring(const std::string& name, const std::string& by) {
  net_.run(by, [name](ProcessContext& context) {
    context.send(atom(kNanoRingName), add_node_message(atom(name)));
  });
}

void SimCluster::crash(const std::string& name) {
  // The node goes first, since its processes refer to the composition.
  if (net_.exists(name)) net_.crash(name);
  members_.erase(name);
  busy_.erase(name);
  for_disks_of(name, &SlowDisk::crash);
}

// A node that is not live yet keeps this for later.
void SimCluster::leave(const std::string& name, LeaveCause cause) {
  net_.run(name,
           [composition = members_.at(name)->composition.get(), cause](ProcessContext& context) {
             if (composition) composition->leave(context, cause);
             else beam_leave(context, cause);
           });
}

void SimCluster::order(const std::string& name, const std::string& function,
                       std::vector<Term> arguments, Answered then) {
  net_.run(name, [function, arguments = std::move(arguments),
                  then = std::move(then)](ProcessContext& context) {
    context.erpc(context.node_name(), atom("supervisorring"), atom(function), arguments,
                 std::chrono::seconds(5),
                 [then](ProcessContext& later, CallResult answer) { then(later, answer.value); });
  });
}

Term SimCluster::rpc(const std::string& from, const char* function, std::vector<Term> arguments) {
  const auto answer = std::make_shared<std::optional<Term>>();
  order(from, function, std::move(arguments),
        [answer](ProcessContext&, const Term& given) { *answer = given; });
  run_until([&] { return answer->has_value(); }, std::chrono::seconds(6));
  return answer->value_or(Term());
}

void SimCluster::run_workers() {
  bury_halted();
  for (auto it = busy_.begin(); it != busy_.end();) {
    const std::string& name = *it;
    Member& member = *members_.at(name);
    if (!may_work(name, member)) {
      ++it;
      continue;
    }
    member.pool.run();
    if (std::exchange(member.results, false)) net_.workers_ready(name);
    it = member.pool.idle() && !member.results ? busy_.erase(it) : std::next(it);
  }
  bury_halted();
}

bool SimCluster::may_work(const std::string& name, const Member& member) const {
  return member.slow_until <= net_.time().now && !net_.stalled(name);
}

// Until then nothing happens by itself. Tests may do something between two calls.
Duration SimCluster::until_next_turn(Instant end) const {
  const Instant now = net_.time().now;
  Instant next = net_.next_event().value_or(end);
  for (const std::string& name : busy_) {
    const Member& member = *members_.at(name);
    if (!member.pool.idle() && !net_.stalled(name)) next = std::min(next, member.slow_until);
  }
  for (const Unanswered& definition : unanswered_) next = std::min(next, definition.at);
  for (const DiskName& name : writing_)
    if (!is_stuck(name)) next = std::min(next, *disks_.at(name)->next());
  const std::int64_t turns = next <= now ? 1 : (next - now + kTurn - Duration(1)) / kTurn;
  return std::min<Duration>(std::max<std::int64_t>(turns, 1) * kTurn, end - now);
}

// The program ends when its node has halted.
void SimCluster::bury_halted() {
  if (net_.halts() == halts_seen_) return;
  for (const std::string& name : running()) {
    if (!net_.halted().contains(name)) continue;
    const auto& composition = members_.at(name)->composition;
    if (composition) composition->flush();
    if (composition && composition->has_left_its_data()) left_data_.insert(name);
    finish_writes(name);
    crash(name);
  }
  halts_seen_ = net_.halts();
}

void SimCluster::advance(Duration by) {
  run_until([] { return false; }, by);
}

bool SimCluster::run_until(const SharedFunction<bool()>& condition, Duration at_most) {
  const Instant end = net_.time().now + at_most;
  while (!condition()) {
    const Instant now = net_.time().now;
    if (now >= end) return false;
    net_.advance(until_next_turn(end));
    answer_definitions();
    write_disks();
    run_workers();
  }
  return true;
}

std::optional<Term> SimCluster::await(
    const std::string& from, const SharedFunction<void(ProcessContext&, CallContinuation)>& ask) {
  auto result = std::make_shared<std::optional<CallResult>>();
  net_.run(from, [ask, result](ProcessContext& context) {
    ask(context, [result](ProcessContext&, CallResult ended) { *result = std::move(ended); });
  });
  run_until([&] { return result->has_value() || !runs(from); }, std::chrono::seconds(6));
  if (!result->has_value() || !(*result)->ok) return std::nullopt;
  return (*result)->value;
}

std::optional<Term> SimCluster::call(const std::string& from, const Term& to, const Term& request) {
  return await(from, [to, request](ProcessContext& context, CallContinuation then) {
    context.call(to, request, {}, std::move(then));
  });
}

void SimCluster::call_by_id(ProcessContext& context, const std::string& id, const Term& request,
                            CallContinuation then) {
  context.erpc(context.node_name(), atom("supervisorring"), atom("call"),
               {atom(kSupervisor), atom(id), request, integer(5'000)}, std::chrono::seconds(6),
               std::move(then));
}

std::vector<std::string> SimCluster::up(const std::string& name) {
  const auto reply = call(name, atom("Elixir.NanoRing"), atom("get_up"));
  if (!reply) return {};
  const auto received = LwwStruct::from_term(*reply);
  std::vector<std::string> names;
  for (const Term& member : member_set(received.value()).value().members())
    names.emplace_back(member.atom_name());
  std::sort(names.begin(), names.end());
  return names;
}

std::optional<std::string> SimCluster::owner(const std::string& from, const std::string& id) {
  const auto node = call(from, atom(std::string(kSupervisor) + ".ChildManager"),
                         tuple(atom("get_node"), atom(id)));
  if (!node || !node->is_atom()) return std::nullopt;
  return std::string(node->atom_name());
}

std::optional<Term> SimCluster::ask(const std::string& from, const std::string& id,
                                    const Term& request) {
  if (!options_.registered)
    return await(from, [id, request](ProcessContext& context, CallContinuation then) {
      call_by_id(context, id, request, std::move(then));
    });
  const auto node = owner(from, id);
  return node ? call(from, tuple(atom(id), atom(*node)), request) : std::nullopt;
}

void SimCluster::crash_child(const std::string& from, const std::string& id) {
  ask(from, id, atom("crash"));
}

std::optional<Term> SimCluster::onnode(const std::string& from, const std::string& id) {
  const auto answer = std::make_shared<std::optional<Term>>();
  net_.run(from, [&](ProcessContext& context) {
    const auto asker = context.spawn(std::make_unique<Asker>(answer), SpawnOptions{});
    const Term request =
        tuple(atom("onnode"), atom(id), tuple(*asker, context.make_ref()), atom("a_function"));
    context.cast(atom(std::string(kSupervisor) + ".ChildManager"), request);
  });
  run_until([&] { return answer->has_value() || !runs(from); }, std::chrono::seconds(6));
  return *answer;
}

std::optional<std::int64_t> SimCluster::count(const std::string& from, const std::string& id) {
  return ask(from, id, atom("get")).value_or(Term()).as_int64();
}
std::optional<std::int64_t> SimCluster::increment(const std::string& from, const std::string& id) {
  return ask(from, id, atom("increment")).value_or(Term()).as_int64();
}

}  // namespace supervisorring::sim
