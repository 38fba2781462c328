// A port program and its worker process in virtual time. The test plays the BEAM between them, and
// a seed decides in which order the two ports are served, and when the worker process ends.
#include <deque>
#include <random>

#include "port_fixture.h"
#include "worker/remote/worker_host.h"
#include "worker/remote/worker_messages.h"

namespace supervisorring {
namespace {

class CheckpointedCounter : public GenServer {
  CallReaction handle_call(const Term&, const From&) override {
    return reply(integer(++count_)).after_checkpoint();
  }
  std::optional<Term> save_state() override { return integer(count_); }
  void load_state(const Term& state) override { count_ = state.to_int64(); }

  std::int64_t count_ = 0;
};

class RefusesRestarts : public GenServer {
 public:
  static inline int starts = 0;

 private:
  InitResult init(const Term&) override {
    if (++starts == 1 || starts == 10) return ok();
    return stop(atom("refused"));
  }
  CallReaction handle_call(const Term&, const From&) override { return stop(atom("boom")); }
};

struct SimulatedWorkerProcess {
  SimulatedWorkerProcess(const WorkerRegistry& classes, const Term& owner, Time now)
      : port(owner), node(config_for(owner), &pool), host(node, runtime, classes, owner) {
    node.on_port_input(
        [this](auto& context, const Term& event) { host.handle_input(context, event); });
    node.start(now);
  }

  static NodeConfig config_for(const Term& port) {
    NodeConfig config;
    config.name = "b@h";
    config.creation = 0x50000000 + port.pid_id();
    config.beam_connected.emplace();
    config.beam_creation = port.creation();
    return config;
  }

  void drive(Time now) {
    for (bool again = true; again;) {
      again = pool.run();
      if (again) node.workers_ready(now);
      for (; node.next_timeout() && *node.next_timeout() <= now.now; again = true)
        node.timeout(now);
      for (const Effect& effect : node.take_effects())
        if (const auto* const frame = std::get_if<SendBytes>(&effect)) {
          const Term orders = *decode_whole(BytesView(frame->bytes).substr(4));
          commands.insert(commands.end(), orders.elements().begin(), orders.elements().end());
        }
    }
  }

  const Term port;
  InlineWorkerPool pool;
  NativeRuntime runtime{pool};
  Node node;
  WorkerHost host;
  std::deque<Term> events, commands;  // on their way to it and from it
};

// What the test lets the port program find out.
struct SystemFacts {
  WorkerMemory memory;
  std::optional<CodeFault> fault;
};

class SimulatedProbe final : public WorkerProbe {
 public:
  explicit SimulatedProbe(SystemFacts& facts) : facts_(facts) {}

  std::string record_name() const override { return ""; }
  WorkerMemory memory() const override { return facts_.memory; }
  void examine(ProcessContext& context, Examined then) override {
    then(context, std::exchange(facts_.fault, {}));
  }

 private:
  SystemFacts& facts_;
};

class WorkerProcessSimulation : public PortFixture, public testing::WithParamInterface<unsigned> {
 protected:
  static constexpr std::array kChildren{"x", "y", "z"};

  void SetUp() override {
    classes_.add<CheckpointedCounter>("counter");
    classes_.add<RefusesRestarts>("refuses_restarts");
    registry = WorkerRegistry();
    make_worker_probe = [this](std::int64_t) { return std::make_unique<SimulatedProbe>(facts_); };
    start();
  }

  void supervise(const Term& flags, std::vector<Term> specs) {
    input(
        "{supervisor, #{name => s, module => m, args => [], flags => '$1', specs => '$2', "
        "global => '$3', local => '$4', manager => '$5', children => []}}",
        flags, Term::list(std::move(specs)), pid(10), pid(11), pid(12));
  }

  // One thing happens that is due, if the seed picks it.
  void step() {
    for (const Term& command : std::exchange(all, {})) commands_.push_back(command);
    const auto take = [](std::deque<Term>& queue) {
      Term first = std::move(queue.front());
      queue.pop_front();
      return first;
    };

    const auto choice = random_() % 5;
    if (choice == 0 && !commands_.empty()) execute(take(commands_));
    if (choice == 1 && !events_.empty()) input(take(events_));
    if (choice == 2 && worker_ && !worker_->commands.empty()) relay(take(worker_->commands));
    if (choice == 3 && worker_ && !worker_->events.empty()) {
      worker_->node.port_received(frame_of(take(worker_->events)), now);
      worker_->drive(now);
    }
    if (choice == 4 && random_() % 4 == 0) pass_time();
  }

  void disturb() {
    const auto choice = random_() % 400;
    if (choice < 20) call(atom(kChildren.at(choice % kChildren.size())));
    if (choice == 20 && worker_) end_worker("was ended by signal 9");
    if (choice == 21 && worker_ && !proxies_.empty()) fault(*proxies_.begin());
    if (choice == 22 && random_() % 4 == 0)
      events_.push_back(T("{request, '$1', reload, []}", ref(++last_number_)));
  }

  void call(const Term& id) {
    const auto proxy = std::ranges::find(proxies_, id, &Proxies::value_type::second);
    if (proxy == proxies_.end() || !worker_) return;
    callees_.emplace(ref(++last_number_), id);
    worker_->events.push_back(
        T("{message, '$1', {'$gen_call', '$2', add}}", proxy->first, from(last_number_)));
  }

  void settle() {
    for (int i = 0; i < 4'000; ++i) step();
  }

  std::map<Term, std::int64_t, Precedes> acknowledged_;  // the last reply, by id
  SystemFacts facts_;
  int worker_processes_ = 0;
  int starts_in_erlang_ = 0;
  int starts_beside_a_proxy_ = 0;  // of the same id

 private:
  using Proxies = std::map<Term, Term, Precedes>;  // ids by pid

  void pass_time() {
    advance(std::chrono::milliseconds(20));
    if (worker_) worker_->drive(now);
    if (std::exchange(is_loading_, false)) begin_worker();
  }

  void begin_worker() {
    ++worker_processes_;
    facts_.memory.own = 0;
    worker_ = std::make_unique<SimulatedWorkerProcess>(classes_, pid(++last_number_), now);
    events_.push_back(
        T("{workers_up, #{group => [], port => '$1', os_pid => 1, classes => '$2', "
          "warnings => [], build => 1}}",
          worker_->port, classes_term(classes_)));
  }

  void end_worker(const char* why) {
    worker_.reset();
    events_.push_back(T("{workers_gone, [], '$1'}", binary(why)));
  }

  void fault(const Proxies::value_type& proxy) {
    facts_.fault = CodeFault{.signal = "SIGSEGV",
                             .pid = proxy.first,
                             .child = {atom("s"), proxy.second},
                             .cause = CodeFault::Cause::call};
    end_worker("was ended by signal 11");
  }

  void execute(const Term& command) {
    const std::string_view what = command[0].atom_name();
    ASSERT_TRUE(what != "exit_child" && what != "supervisor_ended") << to_text(command);

    if (what == "start_workers") is_loading_ = !worker_;
    if (what == "stop_workers" && worker_) end_worker("has stopped");
    if (what == "relay" && worker_ && worker_->port == command[1])
      worker_->events.push_back(T("{relayed, last, '$1'}", command[2]));
    if (what == "end_proxy") ended_proxies_.insert(proxies_.extract(command[1]));
    if (what == "monitor" && ended_proxies_.contains(command[2]))
      events_.push_back(T("{down, '$1', '$2', noproc}", command[1], command[2]));
    if (what == "call") events_.push_back(T("{called, '$1', {error, noproc}}", command[1]));
    if (what == "erpc" && command[4].is_atom("may_have_class"))
      events_.push_back(
          T("{called, '$1', {ok, '$2'}}", command[1], Term::boolean(!command[5][0].is_atom("m"))));

    if (what == "start_child") {
      ++starts_in_erlang_;
      events_.push_back(T("{child_started, s, '$1', {ok, '$2'}}", command[2], pid(100)));
    } else if (what == "start_proxy") {
      starts_beside_a_proxy_ +=
          static_cast<int>(std::ranges::count(proxies_, command[3], &Proxies::value_type::second));
      proxies_.emplace(pid(++last_number_), command[3]);
      events_.push_back(T("{proxy_started, s, '$1', {ok, '$2'}}", command[2], pid(last_number_)));
    }
  }

  void relay(const Term& command) {
    if (command.is_tagged("relay", 2))
      return events_.push_back(T("{relayed, last, '$1'}", command[1]));
    if (command.is_tagged("spawned", 2)) return;

    // A refused checkpoint fails its call by a 'DOWN'.
    ASSERT_TRUE(command.is_tagged("send", 3)) << to_text(command);
    if (!command[2].is_tuple(2)) return;
    const std::int64_t count = command[2][1].to_int64();
    EXPECT_GT(count, std::exchange(acknowledged_[callees_.at(command[1])], count));
  }

  std::mt19937 random_{GetParam()};
  WorkerRegistry classes_;
  std::unique_ptr<SimulatedWorkerProcess> worker_;
  bool is_loading_ = true;
  std::deque<Term> events_, commands_;  // on their way to and from the port program
  Proxies proxies_, ended_proxies_;
  std::map<Term, Term, Precedes> callees_;  // ids by the reference of the call
  std::uint32_t last_number_ = 1'000;
};

TEST_P(WorkerProcessSimulation, NoAcknowledgedUpdateIsLostAndNoSiblingRestarts) {
  std::vector<Term> specs{T("{in_erlang, {m, start_link, []}, permanent, 2000, worker, [m]}")};
  for (const char* const id : kChildren)
    specs.push_back(T("{'$1', {counter, start_link, []}, transient, 2000, worker, []}", atom(id)));
  supervise(T("{one_for_all, 0, 5}"), std::move(specs));

  settle();
  for (int i = 0; i < 10'000; ++i) {
    disturb();
    step();
  }
  // A child may be in backoff by now.
  advance(kLongestBackoff);
  settle();

  const auto before = acknowledged_;
  for (const char* const id : kChildren) call(atom(id));
  settle();
  for (const char* const id : kChildren)
    EXPECT_GT(acknowledged_[atom(id)], before.contains(atom(id)) ? before.at(atom(id)) : 0) << id;
  EXPECT_EQ(starts_in_erlang_, 1);
}

TEST_P(WorkerProcessSimulation, AFailedStartIsRepeatedOnlyWhenItsNameIsFree) {
  RefusesRestarts::starts = 0;
  supervise(T("{one_for_one, 100, 5}"),
            {T("{x, {gen_server, start_link, [{local, x}, refuses_restarts, [], []]}, permanent, "
               "2000, worker, []}")});
  settle();

  call(atom("x"));
  settle();
  EXPECT_EQ(RefusesRestarts::starts, 10);
  EXPECT_EQ(starts_beside_a_proxy_, 0);
}

TEST_P(WorkerProcessSimulation, OnlyALeakOfItsOwnReplacesIt) {
  supervise(T("{one_for_one, 0, 5}"),
            {T("{x, {counter, start_link, []}, permanent, 2000, worker, []}")});
  settle();

  for (const WorkerMemory memory : {WorkerMemory{{94, 100}, 90}, {{99, 100}, 49}, {{99, 0}, 90}}) {
    facts_.memory = memory;
    settle();
    EXPECT_EQ(worker_processes_, 1);
  }

  facts_.memory = {{95, 100}, 48};
  settle();
  call(atom("x"));
  settle();
  EXPECT_EQ(worker_processes_, 2);
  EXPECT_EQ(acknowledged_[atom("x")], 1);
}

INSTANTIATE_TEST_SUITE_P(Seeds, WorkerProcessSimulation, testing::Range(1U, 41U));

}  // namespace
}  // namespace supervisorring
