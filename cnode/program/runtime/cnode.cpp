#include "supervisorring/cnode.h"

#include <future>
#include <iostream>
#include <mutex>
#include <unordered_map>

#include "otp/term/answer.h"
#include "program/files/cookie.h"
#include "program/files/default_directory.h"
#include "program/net/epmd_lookup.h"
#include "program/net/listen_address.h"
#include "program/runtime/fault_handler.h"
#include "program/runtime/log.h"
#include "program/runtime/node_program.h"
#include "program/runtime/observed.h"
#include "program/runtime/shared_object.h"

namespace supervisorring {
namespace {

constexpr std::chrono::seconds kMinTickTime{1};     // a tick goes out four times in it
constexpr std::chrono::seconds kMaxTickTime{3600};  // a peer that is lost for an hour is lost
constexpr std::chrono::milliseconds kChildrenReturn{1000};
// timeout(1) and others send a signal to the program and once more to its group
constexpr std::chrono::milliseconds kSameSignal{100};
// A change may have to wait until the owner has taken the child
constexpr std::chrono::seconds kClusterTimeout{30};

// Why a node cannot start.
struct NodeStartFailure {
  ExitStatus status;
  std::string why;
};

// What CNodeOptions mean.
struct Settings {
  NodeName name;
  LogLevel log_level = LogLevel::info;
  ListenAddress listen;
  NodeConfig node;
  std::shared_ptr<Tls> tls;
};

using Logger = std::function<void(LogLevel, const std::string&)>;

std::variant<Settings, NodeStartFailure> check(const CNodeOptions& options, const Logger& log) {
  const auto usage = [](const std::string& why) {
    return NodeStartFailure{ExitStatus::usage, why};
  };
  Settings settings;
  const auto name = parse_node_name(options.name);
  if (!name) return usage(name.error());
  settings.name = *name;
  const auto level = parse_log_level(options.log_level);
  if (!level) return usage(level.error());
  settings.log_level = *level;
  if (options.otp != 0 && options.otp != 25 && options.otp != 26)
    return usage("placement format " + std::to_string(options.otp) + ": expected 25 or 26");
  if (options.weight < 1 || options.weight > kMaxWeight)
    return usage("weight " + std::to_string(options.weight) + ": expected 1 to " +
                 std::to_string(kMaxWeight));
  if (!options.partitions.empty() && options.partitions != "keep-all" &&
      options.partitions != "quorum")
    return usage("partitions " + options.partitions + ": expected keep-all or quorum");
  if (options.top_restarts >= 0 && options.top_period < std::chrono::seconds(1))
    return usage("top intensity: expected a period of at least 1 s");
  if (options.tick_time < kMinTickTime || options.tick_time > kMaxTickTime)
    return usage("tick time " + std::to_string(options.tick_time.count()) + " s: expected " +
                 std::to_string(kMinTickTime.count()) + " to " +
                 std::to_string(kMaxTickTime.count()));
  if (options.max_message < kLeastMaxMessage || options.max_message > kMostMaxMessage)
    return usage("max message " + std::to_string(options.max_message) +
                 " bytes: expected 64 MiB to 64 GiB");
  if (options.listen.empty()) {
    settings.listen = default_listen_address(*name);
  } else {
    const auto listen = parse_listen_address(options.listen);
    if (!listen) return usage(listen.error());
    settings.listen = *listen;
  }
  if (settings.listen.port == 0) settings.listen.port = options.node_port;
  const auto port = epmd_port(options.epmd_port);
  if (!port) return usage(port.error());
  for (const std::string& member : options.join)
    if (const auto one = parse_node_name(member); !one && !is_join_name(member))
      return usage("join: " + one.error());
  if (const auto wrong = check_store(options)) return usage(wrong->text);
  auto allow = NodeList::parse(options.allow);
  if (!allow) return usage("allow " + allow.error());
  auto operators = NodeList::parse(options.operators);
  if (!operators) return usage("operators " + operators.error());
  const auto warn = [log](const std::string& line) { log(LogLevel::warning, line); };
  const auto cookie = find_cookie(cookie_sources(options.cookie_file), warn);
  if (!cookie) return usage(cookie.error());
  if (!options.tls.empty()) {
    auto tls = Tls::open(options.tls, warn);
    if (!tls) return usage("tls: " + tls.error());
    settings.tls = std::move(*tls);
    settings.node.handshake_header = kTlsHandshakeHeader;
  }
  settings.node.name = name->whole();
  settings.node.cookie = *cookie;
  settings.node.epmd_port = *port;
  settings.node.allow = std::move(*allow);
  settings.node.operators = std::move(*operators);
  settings.node.node_port = options.node_port;
  settings.node.published = options.published;
  settings.node.tick_time = options.tick_time;
  settings.node.max_message = options.max_message;
  settings.node.creation = 4 + system_random() % 0xfffffff0u;  // below 4 are those of old nodes
  return settings;
}

CNode::RingChange to_text_change(const supervisorring::RingChange& change) {
  const auto names = [](const std::vector<Term>& members) {
    std::vector<std::string> texts;
    for (const Term& member : members) texts.emplace_back(member.atom_name());
    return texts;
  };
  return {names(change.old_up), names(change.new_up), names(change.new_nodes), change.settled};
}

}  // namespace

// OpenAnswers: the futures that a program waits for while its node asks.
//
// open() gives a number; fulfil() answers it, once. close() answers all that are open, and every
// later one at once: nobody waits for a node that has ended.
class OpenAnswers {
 public:
  std::future<Answer> open(std::uint64_t& number) {
    std::lock_guard lock(mutex_);
    number = ++last_;
    std::promise<Answer> promise;
    std::future<Answer> future = promise.get_future();
    if (closed_) promise.set_value(ended());
    else open_.emplace(number, std::move(promise));
    return future;
  }
  void fulfil(std::uint64_t number, Answer answer) {
    std::lock_guard lock(mutex_);
    const auto found = open_.find(number);
    if (found == open_.end()) return;
    found->second.set_value(std::move(answer));
    open_.erase(found);
  }
  void close() {
    std::lock_guard lock(mutex_);
    closed_ = true;
    for (auto& [number, promise] : open_) promise.set_value(ended());
    open_.clear();
  }

 private:
  static Answer ended() { return {false, atom("noconnection")}; }

  std::mutex mutex_;
  std::unordered_map<std::uint64_t, std::promise<Answer>> open_;
  std::uint64_t last_ = 0;
  bool closed_ = false;
};

struct CNode::Impl {
  explicit Impl(CNodeOptions given)
      : options(std::move(given)), driver(DriverOptions{.log = std::ref(log)}) {
    normalize_options(options);
    if (options.handle_faults) install_fault_handler();
  }

  int refuse(const NodeStartFailure& refusal) const {
    if (has_own_log) log(LogLevel::error, refusal.why);
    else
      std::cerr << (options.name.empty() ? "cnode" : options.name) << ": " << refusal.why << '\n';
    return to_int(refusal.status);
  }
  int run(const Settings&);
  void complete(CompositionConfig&);
  // On the node's thread. Waits until the node serves: before that nobody answers it.
  void in_node(std::function<void(ProcessContext&)> work) {
    if (started) program->node().run(std::move(work), Driver::now());
    else early.push_back(std::move(work));
  }
  void node_started();
  void leave(bool forget);
  // `begin(context, then)` asks on the node's thread.
  template <class Begin>
  std::future<Answer> ask(Begin begin);
  std::future<Answer> ask_supervisorring(const char* function, const Term& supervisor,
                                         const Term& what);

  CNodeOptions options;
  WorkerRegistry registry;
  WorkerLibraries libraries{registry};
  CompositionConfig composition_config;
  std::vector<SupervisorDefinition> supervisors;
  Logger log = write_log;
  bool has_own_log = false;
  Driver driver;
  OpenAnswers answers;
  NodeProgram* program = nullptr;    // while run() runs; on the node's thread only
  std::function<void()> on_started;  // the user's
  bool started = false;
  std::vector<std::function<void(ProcessContext&)>> early;
  bool leaving = false;
  Instant signalled{};
};

int CNode::Impl::run(const Settings& settings) {
  const auto chosen =
      choose_directory(options.data_dir, settings.name.whole(), "data", directory_links());
  if (!chosen) return refuse({ExitStatus::data_dir, chosen.error()});
  const auto [path, warning] = *chosen;
  auto files = DataDirectory::open(path);
  if (!files) return refuse({ExitStatus::data_dir, files.error()});
  auto kept = read_ring_files(*files, kept_maps(options));
  if (!kept) return refuse({ExitStatus::data_dir, kept.error()});
  composition_config.serverrings = registry.rings();
  if (const auto failed = read_serverring_files(*files, composition_config.serverrings))
    return refuse({ExitStatus::data_dir, failed->text});
  driver.speak_tls(settings.tls);
  const auto port = driver.listen(settings.listen.address, settings.listen.port);
  if (!port) return refuse({ExitStatus::listen_failed, port.error()});

  if (!has_own_log) start_log(settings.log_level);
  log(LogLevel::info, settings.name.whole() + " listens on " + settings.listen.address + ":" +
                          std::to_string(*port) + (settings.tls ? " with TLS" : "") +
                          ", keeps its files in " + path);
  if (!warning.empty()) log(LogLevel::warning, warning);
  for (const std::string& line : libraries.warnings()) log(LogLevel::warning, line);
  if (std::ranges::any_of(registry.classes(),
                          [](const auto& each) { return each.options.own_process; }))
    log(LogLevel::warning,
        "own_process has no effect on a C node: all classes run in this process");
  NodeConfig node = settings.node;
  node.listen_port = *port;
  complete(composition_config);
  NodeProgram running(driver, registry, options, std::move(*kept), std::move(node),
                      std::move(composition_config));
  for (SupervisorDefinition& supervisor : supervisors)
    if (const auto defined = running.composition().define(std::move(supervisor)); !defined)
      return refuse({ExitStatus::usage, defined.error()});
  let_be_observed(running.node());
  if (const auto names = running.look_up(options.join); !names)
    return refuse({ExitStatus::usage, names.error()});
  if (const auto http = running.serve_http(options.http); !http)
    return refuse({ExitStatus::listen_failed, http.error()});
  program = &running;
  if (options.handle_signals)
    driver.on_signal([this](int signal) {
      const Instant now = Driver::now().now;
      if (leaving && now - signalled < kSameSignal) return;
      if (leaving) return driver.stop(128 + signal, "a second signal");
      signalled = now;
      log(LogLevel::notice, "this node leaves because of signal " + std::to_string(signal) +
                                ", and a second signal ends it at once");
      leave(false);
    });
  const int status = running.run(*files, kChildrenReturn);
  program = nullptr;
  if (!has_own_log) stop_log();
  return status;
}

// Sets what only a node of its own has options for.
void CNode::Impl::complete(CompositionConfig& config) {
  config.ring.self = Term::atom(options.name);
  if (options.otp != 0) config.ring.format = hash_format_of_otp(options.otp);
  config.ring.join_timeout = detail::saturated(options.join_timeout);
  config.build = libraries.build();
  config.on_started = [this] { node_started(); };
  if (options.top_restarts >= 0)
    config.top_intensity = TopIntensity{options.top_restarts, options.top_period.count()};
}

void CNode::Impl::leave(bool forget) {
  if (program == nullptr) return;
  leaving = true;
  in_node([this, forget](ProcessContext& context) {
    program->composition().leave(context, forget ? LeaveCause::forget : LeaveCause::stop);
  });
}

void CNode::Impl::node_started() {
  started = true;
  driver.post([this] {  // behind the input under way
    for (auto& work : std::exchange(early, {})) in_node(std::move(work));
  });
  if (on_started) on_started();
}

CNode::CNode(CNodeOptions options) : impl_(std::make_unique<Impl>(std::move(options))) {}
CNode::~CNode() = default;

WorkerRegistry& CNode::workers() { return impl_->registry; }
Result<std::string> CNode::load_workers(const std::string& path) {
  return impl_->libraries.load(path);
}

void CNode::define_supervisor(const Term& name, const SupervisorSpec& spec) {
  std::vector<Term::Pair> flags{
      {atom("strategy"), to_term(spec.strategy)},     {atom("intensity"), integer(spec.intensity)},
      {atom("period"), integer(spec.period.count())}, {atom("members"), spec.members},
      {atom("max_children"), spec.max_children},      {atom("handoff"), spec.handoff}};
  if (!spec.on_crash_loop.is_nil()) flags.emplace_back(atom("on_crash_loop"), spec.on_crash_loop);
  if (!spec.on_demand.empty()) {
    flags.emplace_back(atom("on_demand"), atom(spec.on_demand));
    flags.emplace_back(atom("max_active"), spec.max_active);
    if (spec.passivate_after)
      flags.emplace_back(atom("passivate_after"), integer(spec.passivate_after->count()));
  }

  const Term definition = tuple(Term::map(std::move(flags)), Term::list(spec.children));
  auto checked = check_init(name, ok_answer(definition));
  if (const Term* reason = std::get_if<Term>(&checked))
    throw std::invalid_argument("supervisor " + to_text(name, 200) + ": " + to_text(*reason, 1000));
  auto& init = std::get<SupervisorInit>(checked);
  impl_->supervisors.push_back(
      {name, LocalDefinition{init.flags, std::move(init.children), nullptr}});
}

void CNode::supervisor_from(const Term& name, const Term& module, const Term& node,
                            const Term& argument) {
  impl_->supervisors.push_back({name, RemoteDefinition{module, node, argument}});
}

void CNode::on_ring_change(std::function<void(const RingChange&)> hook) {
  impl_->composition_config.on_ring_change.push_back(
      [hook = std::move(hook)](const supervisorring::RingChange& change) {
        hook(to_text_change(change));
      });
}
void CNode::on_removed(std::function<void()> hook) {
  impl_->composition_config.on_removed = std::move(hook);
}
void CNode::on_started(std::function<void()> hook) { impl_->on_started = std::move(hook); }

void CNode::on_log(std::function<void(GenServer::Severity, const std::string&)> hook) {
  impl_->has_own_log = true;
  // run() refuses an unknown level.
  impl_->log = [hook = std::move(hook), least = parse_log_level(impl_->options.log_level)](
                   LogLevel level, const std::string& text) {
    if (!least || level >= *least) hook(static_cast<GenServer::Severity>(level), text);
  };
}

int CNode::run() {
  const auto settings = check(impl_->options, impl_->log);
  const auto* refusal = std::get_if<NodeStartFailure>(&settings);
  const int status = refusal ? impl_->refuse(*refusal) : impl_->run(std::get<Settings>(settings));
  impl_->answers.close();
  return status;
}

void CNode::leave(bool forget) {
  impl_->driver.post([impl = impl_.get(), forget] { impl->leave(forget); });
}
void CNode::stop() { impl_->driver.stop(0, "stopped by the program"); }
void CNode::post(std::function<void()> work) { impl_->driver.post(std::move(work)); }

void CNode::send(const Term& to, const Term& message) {
  impl_->driver.post([impl = impl_.get(), to, message] {
    impl->in_node([=](ProcessContext& context) { context.send(to, message); });
  });
}

void CNode::cast(const Term& to, const Term& request) {
  send(to, tuple(atom("$gen_cast"), request));
}

template <class Begin>
std::future<Answer> CNode::Impl::ask(Begin begin) {
  std::uint64_t number = 0;
  std::future<Answer> future = answers.open(number);
  driver.post([this, number, begin] {
    in_node([this, number, begin](ProcessContext& context) {
      begin(context, [this, number](ProcessContext&, CallResult result) {
        answers.fulfil(number, {result.ok, std::move(result.value)});
      });
    });
  });
  return future;
}

std::future<Answer> CNode::Impl::ask_supervisorring(const char* function, const Term& supervisor,
                                                    const Term& what) {
  return ask([=](ProcessContext& context, CallContinuation then) {
    context.erpc(context.node_name(), atom("supervisorring"), atom("at_host"),
                 {supervisor, atom(function), what}, kClusterTimeout, std::move(then));
  });
}

std::future<Answer> CNode::call(const Term& to, const Term& request,
                                std::chrono::milliseconds timeout) {
  return impl_->ask([=](ProcessContext& context, CallContinuation then) {
    context.call(to, request, {.timeout = detail::saturated(timeout)}, std::move(then));
  });
}

std::future<Answer> CNode::call_child(const Term& supervisor, const Term& id, const Term& request,
                                      std::chrono::milliseconds timeout) {
  return impl_->ask([=](ProcessContext& context, CallContinuation then) {
    context.erpc(context.node_name(), atom("supervisorring"), atom("call"),
                 {supervisor, id, request, integer(timeout.count())}, kForever,
                 [then = std::move(then)](ProcessContext& own, CallResult result) {
                   if (!result.ok) result.value = exit_reason(result.value);
                   then(own, std::move(result));
                 });
  });
}

std::future<Answer> CNode::find(const Term& supervisor, const Term& id) {
  return impl_->ask_supervisorring("find", supervisor, id);
}
std::future<Answer> CNode::start_child(const Term& supervisor, const Term& spec) {
  return impl_->ask_supervisorring("start_child", supervisor, spec);
}
std::future<Answer> CNode::terminate_child(const Term& supervisor, const Term& id) {
  return impl_->ask_supervisorring("terminate_child", supervisor, id);
}
std::future<Answer> CNode::restart_child(const Term& supervisor, const Term& id) {
  return impl_->ask_supervisorring("restart_child", supervisor, id);
}
std::future<Answer> CNode::delete_child(const Term& supervisor, const Term& id) {
  return impl_->ask_supervisorring("delete_child", supervisor, id);
}

}  // namespace supervisorring
