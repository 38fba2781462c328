#include "program/runtime/node_program.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <random>

#include "program/files/store_change.h"
#include "program/files/typed_values.h"
#include "program/net/asio.h"
#include "program/net/listen_address.h"
#include "program/runtime/fault_reporter.h"
#include "program/runtime/log.h"
#include "program/system/system.h"
#include "storage/postgres/intended_schema.h"
#include "worker/threads/usable_cores.h"

namespace supervisorring {
namespace {

// PostgreSQL would cut a longer name short.
constexpr std::size_t kLongestSchema = 63;

unsigned threads_for(const CNodeOptions& options) {
  return options.threads > 0 ? options.threads : os::usable_cores();
}

bool is_loopback(const std::string& host) {
  error_code is_no_address;
  const auto address = asio::ip::make_address(host, is_no_address);
  return is_no_address ? host == "localhost" : address.is_loopback();
}

FoundingGround founding_ground(const CompositionConfig& config, const CNodeOptions& options) {
  const std::string name(config.ring.self.atom_name());
  FoundingGround ground{.is_unnamed = name == "nonode@nohost"};
  ground.is_development = ground.is_unnamed || is_loopback(name.substr(name.find('@') + 1));
  if (!config.port) return ground;

  const PortAttach& beam = *config.port;
  if (beam.environment != BeamEnvironment::unknown)
    ground.is_development = beam.environment == BeamEnvironment::development;
  ground.language = beam.elixir ? NodeLanguage::elixir : NodeLanguage::erlang;
  if (options.store == "embedded") {
    ground.lacks_data_dir = beam.has_default_data_dir && !ground.is_development;
    ground.held_directory = beam.held_directory;
  }
  return ground;
}

std::string typed_address(std::string_view text) {
  constexpr std::string_view kLocalhost = "localhost";
  std::string address(typed_text(text));
  if (address.substr(0, address.find(':')) != kLocalhost) return address;
  return "127.0.0.1" + address.substr(kLocalhost.size());
}

}  // namespace

std::uint64_t system_random() {
  std::random_device random;
  return static_cast<std::uint64_t>(random()) << 32 | random();
}

std::uint32_t creation_beside(std::uint32_t of_beam) {
  const std::uint32_t creation = 0x40000000U | (std::random_device{}() >> 2);
  return creation == of_beam ? creation ^ 0x20000000U : creation;
}

void normalize_options(CNodeOptions& options) {
  using Options = CNodeOptions;
  const Options defaults{};
  for (const auto text : {&Options::name, &Options::cluster_name, &Options::store})
    options.*text = std::string(typed_text(options.*text));
  for (const auto word : {&Options::partitions, &Options::bootstrap, &Options::log_level})
    options.*word = typed_text(options.*word).empty() ? defaults.*word : typed_word(options.*word);

  if (options.store.empty()) options.store = defaults.store;
  if (const std::string word = typed_word(options.store); word == "embedded" || word == "memory")
    options.store = word;
  if (options.store_schema.empty()) options.store_schema = defaults.store_schema;

  options.join = typed_list(options.join);
  // A blank value stays an error here, since an empty list would admit everybody.
  for (std::vector<std::string>* const nodes : {&options.allow, &options.operators})
    if (auto items = typed_list(*nodes); !items.empty()) *nodes = std::move(items);

  options.listen = typed_address(options.listen);
  const auto port = typed_number(options.http);
  options.http = port > 0 ? "127.0.0.1:" + std::to_string(*port) : typed_address(options.http);
}

std::optional<Error> check_store(const CNodeOptions& options) {
  if (!options.bootstrap.empty() && options.bootstrap != "auto" && options.bootstrap != "manual")
    return Error{"bootstrap: expected auto or manual, got " + options.bootstrap};
  if (options.bootstrap == "manual" && options.partitions == "keep-all")
    return Error{"bootstrap manual excludes partitions keep-all, under which any node runs alone"};
  if (options.sync && options.no_sync) return Error{"sync and no-sync exclude each other"};
  if (options.store == "embedded" || options.store == "memory") return std::nullopt;
  if (!is_postgres_url(options.store)) {
    const bool is_word = options.store.find_first_of(":=@/ ") == std::string::npos;
    return Error{
        "store: expected embedded, memory or a URL that begins with postgres:// or ecto://" +
        (is_word ? ", got " + options.store : "")};
  }
  if (postgres::intended_schema(options.store_schema).size() > kLongestSchema)
    return Error{"store schema: expected a name of 1 to 63 bytes, got \"" + options.store_schema +
                 '"'};
  const Result<PostgresUrl> url = parse_postgres_url(options.store);
  return url ? std::nullopt : std::optional(Error{"store: " + url.error()});
}

NodeProgram::NodeProgram(Driver& driver, const WorkerRegistry& workers, const CNodeOptions& options,
                         KeptRing kept, NodeConfig node, CompositionConfig composition)
    : driver_(driver),
      warnings_(std::move(kept.warnings)),
      pool_(
          threads_for(options), [&driver] { driver.wake_workers(); }, os::thread_probe()),
      runtime_(pool_),
      list_(std::move(kept.children.file)),
      syncs_(!options.no_sync),
      build_(composition.build),
      probes_(sampler_, [this](ProcessWork work) { on_node(std::move(work)); }) {
  const bool has_database = is_postgres_url(options.store);
  if (options.partitions != "keep-all" && !has_database)
    date_lone_node(kept, composition.ring.self);
  usable_cores_of_node() = os::usable_cores();
  states_ = std::move(kept.states);
  node.seed = system_random();
  node.secret_random = system_random;
  MembershipConfig& ring = composition.ring;
  ring.seed = node.seed + 1;
  ring.ring_file = std::move(kept.ring);
  ring.facts = kept.facts;
  for (const std::string& member : options.join)
    if (is_join_name(member)) ring.looks_up = true;
    else ring.join.push_back(Term::atom(member));
  if (options.forget_names_after.count() > 0 &&
      detail::saturated(options.forget_names_after) < kForever)
    ring.forget_after = options.forget_names_after;
  if (options.partitions == "quorum") ring.partitions = PartitionPolicy::quorum;
  // A database fences by itself, so there a BEAM's ring has no use for a founding.
  composition.learns_policy = options.partitions.empty() && !(has_database && composition.port);
  composition.ground = founding_ground(composition, options);
  composition.children = std::move(kept.children.rows);
  composition.children_disk = list_.get();
  composition.states_disk = states_.get();
  composition.views = std::move(kept.views);
  composition.directory = kept.directory;
  composition.store_record = std::move(kept.store_record);
  composition.has_files = true;
  composition.read_memory = [] { return os::memory_usage(); };
  composition.system_resources = [this] { return sampler_.latest(); };
  composition.http_error = [this] { return http_error_; };
  composition.make_worker_probe = [this](std::int64_t os_pid) { return probes_.make(os_pid); };
  sampler_.watch(::getpid());
  if (composition.port && composition.port->os_pid > 0) sampler_.watch(composition.port->os_pid);
  composition.marks = std::move(kept.marks);
  composition.is_behind = kept.is_behind;
  composition.damaged_states = kept.damaged_states;
  composition.damaged_children = kept.damaged_children;
  composition.crashes = std::move(kept.crashes);
  composition.options = options;
  composition.syncs_specs = syncs_;
  composition.syncs_checkpoints = syncs_ && states_ != nullptr;
  if (has_database) composition.database = connect_database(options, kept);
  node_ = std::make_unique<Node>(std::move(node), &pool_);
  composition_ = std::make_unique<Composition>(*node_, workers, runtime_, std::move(composition));
}

void NodeProgram::on_node(ProcessWork work) {
  driver_.post([this, work = std::move(work)] { node_->run(work, Driver::now()); });
}

void NodeProgram::start_files() {
  driver_.on_file([this](const std::string& name, const std::optional<Bytes>& content) {
    if (name == kViewFileName || name == kLineageFileName)
      on_node([this, content](ProcessContext& in) { composition_->views_written(in, content); });
  });
  if (states_)
    states_->start([this](const std::optional<store::DiskError>& error) {
      on_node([this, error](ProcessContext& in) { composition_->states_written(in, error); });
    });
  if (!list_) return;
  list_->start(
      [this](std::int64_t number) {
        on_node([this, number](ProcessContext& in) { composition_->list_written(in, number); });
      },
      [this](const std::string& line) {
        on_node([line](ProcessContext& context) { context.log(LogLevel::warning, line); });
      },
      syncs_ ? std::chrono::milliseconds(0) : MapFile::kGather);
}

DatabaseOptions NodeProgram::connect_database(const CNodeOptions& options, const KeptRing& kept) {
  const PostgresUrl url = *parse_postgres_url(options.store);
  const auto connect = [&](postgres::Purpose purpose) {
    return make_postgres_connection(
        url, [this, purpose](sql::Event event) { from_database(purpose, std::move(event)); });
  };
  database_ = connect(postgres::Purpose::member);
  database_scans_ = connect(postgres::Purpose::scans);
  database_backup_ = connect(postgres::Purpose::backup);
  const std::string location =
      url.location() + "/" + postgres::intended_schema(options.store_schema);
  const std::string identity =
      kept.tables && kept.tables->location == location ? kept.tables->identity : "";
  return {database_.get(),
          database_scans_.get(),
          database_backup_.get(),
          {options.store_schema, options.cluster_name, identity, kept.tables_path},
          location,
          url.ignored};
}

void NodeProgram::from_database(postgres::Purpose purpose, sql::Event event) {
  on_node([this, purpose, event = std::make_shared<const sql::Event>(std::move(event))](
              ProcessContext& context) { composition_->from_database(context, purpose, *event); });
}

Result<bool> NodeProgram::look_up(const std::vector<std::string>& join) {
  if (std::ranges::none_of(join, is_join_name)) return true;
  const auto self = parse_node_name(node_->name().atom_name());
  if (!self) return Error{self.error()};
  std::vector<NodeName> names;
  for (const std::string& member : join) {
    if (!is_join_name(member)) continue;
    const auto name = parse_join_name(member, *self);
    if (!name) return Error{name.error()};
    names.push_back(*name);
  }
  const auto changed = [this](LogLevel level, const std::string& line,
                              const std::vector<std::string>& found) {
    driver_.post([this, level, line, found] {
      node_->log(level, line);
      std::vector<Term> members;
      for (const std::string& member : found) members.push_back(Term::atom(member));
      node_->run(
          [this, members](ProcessContext& context) { composition_->looked_up(context, members); },
          Driver::now());
    });
  };
  node_->at_start([this, names, self = *self, changed](ProcessContext&) {
    names_ = std::make_unique<JoinNames>(names, self, changed);
  });
  return true;
}

Result<bool> NodeProgram::serve_http(const std::string& address) {
  if (address.empty()) return true;
  const auto where = parse_listen_address(address);
  if (!where) return Error{"http: " + where.error()};
  const auto ask = [this](const NodeCall& call, const HttpServer::Then& then) {
    on_node([this, call, then](ProcessContext& context) {
      const RpcFunction& function =
          *node_->function(atom("supervisorring"), atom(call.function), call.arguments.size());
      function(context, call.arguments, [then](const std::variant<Term, RpcError>& answer) {
        const auto* const failed = std::get_if<RpcError>(&answer);
        then(failed ? tuple(atom("error"), failed->reason) : std::get<Term>(answer));
      });
    });
  };
  auto server = HttpServer::start(where->address, where->port, ask);
  if (!server) return Error{server.error()};
  http_ = std::move(*server);
  return true;
}

class NodeProgram::HttpRetry final : public Process {
 public:
  HttpRetry(NodeProgram& program, std::string address)
      : program_(program), address_(std::move(address)) {}

  void started(ProcessContext& context) override { try_later(context); }
  void handle_message(ProcessContext& context, const Term&) override {
    if (!program_.serve_http(address_)) return try_later(context);
    program_.http_error_.clear();
    context.log(LogLevel::notice, "this node now serves HTTP at " + address_);
    context.exit(atom("normal"));
  }

 private:
  static void try_later(ProcessContext& context) {
    context.send_after(std::chrono::seconds(1), context.self(), atom("again"));
  }

  NodeProgram& program_;
  const std::string address_;
};

void NodeProgram::serve_http_when_possible(const std::string& address) {
  const Result<bool> serves = serve_http(address);
  if (serves) return;
  http_error_ = serves.error();
  node_->log(LogLevel::error, http_error_ + "; trying again every second");
  node_->at_start([this, address](ProcessContext& context) {
    context.spawn(std::make_unique<HttpRetry>(*this, address), {.of_the_node = true});
  });
}

int NodeProgram::run(DataDirectory& files, std::chrono::milliseconds grace) {
  for (const std::string& warning : warnings_) node_->log(LogLevel::warning, warning);
  start_files();
  sampler_.start(files.path());
  FaultReporter reporter(driver_, *node_, *composition_, files, build_);
  runtime_.set_on_fault([&reporter](const StrandFault& fault) { reporter.report(fault); });
  const int status = driver_.run(*node_, &files, &pool_);
  composition_->flush();
  list_.reset();
  states_.reset();
  if (composition_->has_left_its_data()) forget_store(files);
  // A member that is removed may not have been meant, so only its own command deletes these.
  if (std::error_code kept; composition_->has_left_its_data() && composition_->is_told_to_forget())
    for (const std::string& folder : superseded_folders(files.path()))
      std::filesystem::remove_all(folder, kept);
  const bool returned = pool_.shut_down(grace);
  if (driver_.wait_for_children(returned ? grace : std::chrono::milliseconds(0)) && returned)
    return status;
  driver_.log(LogLevel::warning, "ending although the code of a child has not returned");
  stop_log();
  std::_Exit(status);
}

}  // namespace supervisorring
