#include "supervisorring/client.h"

#include <iostream>
#include <mutex>
#include <stdexcept>
#include <thread>
#include <unordered_set>

#include "api/calls/remote_requests.h"
#include "program/files/cookie.h"
#include "program/files/typed_values.h"
#include "program/net/epmd_lookup.h"
#include "program/net/join_names.h"
#include "program/net/transient_name.h"
#include "program/runtime/driver.h"
#include "program/runtime/node_program.h"
#include "program/runtime/response_state.h"
#include "worker/server/request_meta.h"

namespace supervisorring {
namespace detail {
namespace {

template <class T>
T valid_option(const char* name, Result<T> result) {
  if (!result) throw std::invalid_argument(std::string(name) + ": " + result.error());
  return std::move(result).value();
}

NodeConfig client_config(const ClientOptions& options, const TransientName& unnamed) {
  if (typed_list(options.members).empty())
    throw std::invalid_argument("members: expected at least one");
  if (options.tick_time < std::chrono::seconds(1) || options.tick_time > std::chrono::hours(1))
    throw std::invalid_argument("tick_time: expected 1 to 3600 s");
  NodeConfig config;
  const std::string_view name = typed_text(options.name);
  config.name = name.empty() ? unnamed.alive() + "@127.0.0.1"
                             : valid_option("name", parse_node_name(name)).whole();
  const auto warn = [](const std::string& line) {
    std::clog << "supervisorring: " << line << '\n';
  };
  config.cookie =
      valid_option("cookie_file", find_cookie(cookie_sources(options.cookie_file), warn));
  config.epmd_port = valid_option("epmd_port", epmd_port(options.epmd_port));
  config.node_port = options.node_port;
  config.tick_time = options.tick_time;
  if (!options.tls.empty()) config.handshake_header = kTlsHandshakeHeader;
  // The ids of requests must differ from those of an earlier client with this name.
  config.creation = 4 + system_random() % 0xfffffff0U;
  config.seed = system_random();
  config.secret_random = system_random;
  return config;
}

CallSettings settings_of(const RequestOptions& options) {
  auto settings = CallSettings::read(
      list({tuple(atom("timeout"), integer(options.timeout.count())),
            tuple(atom("consistent"), Term::boolean(options.consistent)),
            tuple(atom("idempotency_key"), options.idempotency_key.value_or(atom("nil"))),
            tuple(atom("keep_key"), integer(options.keep_key.count()))}));
  if (!settings)
    throw std::invalid_argument("expected a timeout of 0 or more, and a keep_key above 0");
  if (options.meta) {
    const Result<Term> meta = request_meta::of_map(*options.meta);
    if (!meta) throw std::invalid_argument(meta.error());
    settings->meta = *meta;
  }
  // A client has no log.
  if (const auto warning = settings->take_warning())
    std::clog << "supervisorring: " << *warning << '\n';
  return *settings;
}

std::unique_ptr<Process> make_request(ClientVerb verb, RemoteRequest request) {
  if (verb == ClientVerb::call) return make_remote_call(std::move(request));
  if (verb == ClientVerb::cast) return make_remote_cast(std::move(request));
  if (verb == ClientVerb::remove) return make_remote_removal(std::move(request));
  if (verb == ClientVerb::states) return make_remote_states_page(std::move(request));
  return make_remote_listing(std::move(request));
}

}  // namespace

// A node without a listener, and the thread that drives it.
// Invariant: a response is in `open_` until it is answered, by that thread or by close().
class ClientNode {
 public:
  explicit ClientNode(const ClientOptions&);
  void close();
  std::shared_ptr<ResponseState> send(const ClientTarget&, ClientVerb, const Term& message);

 private:
  void read_members(const std::vector<std::string>&);
  std::vector<Term> candidates() const;
  void note(LogLevel level, const std::string& line) {
    if (level > LogLevel::debug) last_event_ = line;
  }
  void answer(const std::shared_ptr<ResponseState>&, const std::variant<Term, RpcError>&);

  const TransientName default_name_{"client_"};
  std::mutex mutex_;  // guards the next two
  std::unordered_set<std::shared_ptr<ResponseState>> open_;
  bool is_closed_ = false;

  // Only the thread uses these while it runs.
  std::vector<std::string> named_, looked_up_;
  std::string last_event_ = "no member has answered in time";
  ClusterAffinity affinity_;
  RemoteSupervisors remote_{[this] { return candidates(); }, &affinity_};
  Driver driver_;
  supervisorring::Node node_;

  std::unique_ptr<JoinNames> names_;
  std::thread thread_;
};

ClientNode::ClientNode(const ClientOptions& options)
    : driver_({.log = [this](LogLevel level, const std::string& line) { note(level, line); }}),
      node_(client_config(options, default_name_), nullptr) {
  if (!options.tls.empty())
    driver_.speak_tls(valid_option("tls", Tls::open(options.tls, [](const std::string&) {})));
  read_members(typed_list(options.members));
  define_last_calls(node_, remote_);
  thread_ = std::thread([this] { driver_.run(node_, nullptr); });
}

void ClientNode::read_members(const std::vector<std::string>& members) {
  const NodeName self = parse_node_name(node_.name().atom_name()).value();
  std::vector<NodeName> hosts;
  for (const std::string& member : members) {
    if (!is_join_name(member))
      named_.push_back(valid_option("members", parse_node_name(member)).whole());
    else if (member.find('@') == std::string::npos)
      throw std::invalid_argument("members: expected dns:name@host, got " + member);
    else hosts.push_back(valid_option("members", parse_join_name(member, self)));
  }
  if (hosts.empty()) return;
  const auto changed = [this](LogLevel level, const std::string& line,
                              const std::vector<std::string>& found) {
    driver_.post([=, this] {
      note(level, line);
      looked_up_ = found;
    });
  };
  names_ = std::make_unique<JoinNames>(std::move(hosts), self, changed);
}

// The members whose servers it has called stand in for those that it was given.
std::vector<Term> ClientNode::candidates() const {
  std::vector<Term> nodes = node_.connected_nodes();
  for (const std::string& name : named_) nodes.push_back(atom(name));
  for (const std::string& name : looked_up_) nodes.push_back(atom(name));
  return nodes;
}

void ClientNode::close() {
  names_.reset();
  driver_.stop(0, "the client is closed");
  thread_.join();
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  const auto open = std::exchange(open_, {});
  lock.unlock();
  for (const auto& response : open) response->answer({false, atom("closed")});
}

std::shared_ptr<ResponseState> ClientNode::send(const ClientTarget& target, ClientVerb verb,
                                                const Term& message) {
  auto response = std::make_shared<ResponseState>();
  RemoteRequest request{.remote = remote_,
                        .supervisor = target.supervisor,
                        .id = target.id,
                        .message = message,
                        .settings = settings_of(target.options),
                        .awaits_supervisor = true,
                        .done = [this, response](const auto& result) { answer(response, result); }};
  {
    const std::lock_guard lock(mutex_);
    if (is_closed_) {
      response->answer({false, atom("closed")});
      return response;
    }
    open_.insert(response);
  }
  auto spawn = [verb, request = std::move(request)](ProcessContext& context) {
    if (!context.spawn(make_request(verb, request), {}))
      request.done(RpcError{atom("exit"), tuple(atom("system_limit"), Term())});
  };
  driver_.post(
      [this, spawn = std::move(spawn)]() mutable { node_.run(std::move(spawn), Driver::now()); });
  return response;
}

void ClientNode::answer(const std::shared_ptr<ResponseState>& response,
                        const std::variant<Term, RpcError>& result) {
  {
    const std::lock_guard lock(mutex_);
    open_.erase(response);
  }
  if (const Term* const reply = std::get_if<Term>(&result)) return response->answer({true, *reply});
  const Term& reason = std::get<RpcError>(result).reason[0];
  response->answer(
      {false, reason.is_atom("no_member") ? tuple(reason, binary(last_event_)) : reason});
}

std::shared_ptr<ResponseState> ClientTarget::send(ClientVerb verb, const Term& message) const {
  return client->send(*this, verb, message);
}

}  // namespace detail

Client::Client(const ClientOptions& options)
    : node_(std::make_shared<detail::ClientNode>(options)) {}
Client::~Client() { node_->close(); }

}  // namespace supervisorring
