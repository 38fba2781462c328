#include "otp/node/connections.h"

#include <algorithm>

#include "otp/node/kernel.h"
#include "otp/node/outgoing_terms.h"
#include "otp/node/rpc.h"
#include "otp/node/unmonitored_calls.h"
#include "otp/term/extent.h"

namespace supervisorring {

namespace {

// Of a line about its connection. Commands (`ringnode status`) come and go: nobody has to know.
LogLevel level_of(const std::string& peer) {
  return peer.starts_with("ringnode_") ? LogLevel::debug : LogLevel::notice;
}

// `node`: who sent the message.
struct ControlDispatch {
  Kernel& kernel;
  const Term& node;

  void deliver(ProcessEntry* entry, Term&& message) {
    if (entry != nullptr) kernel.message_from_outside(node, *entry, std::move(message));
  }
  void operator()(Send& message) {
    deliver(kernel.processes.find_pid(message.to),
            accept_unmonitored_call(kernel, node, message.to, std::move(message.message)));
  }
  void operator()(RegSend& message) {
    if (message.to_name.is_atom(kUnmonitoredCallsName))
      return offer_unmonitored_calls(kernel, node, message.message);
    deliver(kernel.processes.find_name(message.to_name), std::move(message.message));
  }
  void operator()(AliasSend& message) {
    if (const auto owner = kernel.calls.alias_owner(message.alias))
      kernel.queue.message(*owner, std::move(message.message));
  }
  void operator()(MonitorP& message) { kernel.signals.handle_monitor(node, message); }
  void operator()(DemonitorP& message) { kernel.signals.handle_demonitor(message); }
  void operator()(MonitorPExit& message) { kernel.signals.handle_monitor_exit(node, message); }
  void operator()(Link& message) { kernel.signals.handle_link(node, message); }
  void operator()(Unlink& message) { kernel.signals.handle_unlink(message); }
  void operator()(UnlinkId& message) { kernel.signals.handle_unlink_id(node, message); }
  void operator()(UnlinkIdAck& message) { kernel.signals.handle_unlink_id_ack(message); }
  void operator()(Exit& message) { kernel.signals.handle_exit(node, message); }
  void operator()(Exit2& message) { kernel.signals.handle_exit2(message); }
  void operator()(GroupLeader&) {}  // there is no standard output of a process here
  void operator()(SpawnRequest& message) { handle_spawn_request(kernel, node, message); }
  void operator()(SpawnReply& message) { kernel.calls.handle_spawn_reply(message); }
};

// Tells whoever waits for a message that was refused. False: only the loss of the connection can.
struct RefusalDispatch {
  Kernel& kernel;
  const Term& node;
  const Term& reason;
  bool is_for_size;

  // The node's own protocols rely on a connection that loses nothing, but they handle failed calls.
  bool fail_request(ProcessEntry* to, const Term& message) {
    if (to == nullptr) return true;
    if (message.is_tagged("$gen_call", 3) || message.is_tagged("system", 3)) {
      kernel.enter(*to, [&](ProcessContext& context) { context.fail_call(message[1], reason); });
      return true;
    }
    if (message.is_tuple(2) && message[0].is_reference() && fail_reply(message[0])) return true;
    return is_for_size ? to->process->sends_alone() : !is_member_protocol(message);
  }
  bool fail_reply(const Term& reference) {
    if (!kernel.calls.alias_owner(reference)) return false;
    kernel.calls.handle_answer(*kernel.identity.key_of(reference), {false, reason});
    return true;
  }
  bool operator()(Send& head) {
    return fail_request(kernel.processes.find_pid(head.to),
                        accept_unmonitored_call(kernel, node, head.to, std::move(head.message)));
  }
  bool operator()(RegSend& head) {
    return fail_request(kernel.processes.find_name(head.to_name), head.message);
  }
  bool operator()(AliasSend& head) { return fail_reply(head.alias), true; }
  bool operator()(SpawnRequest& head) {
    kernel.connections.send(
        node, Connect::no, {},
        SpawnReply{head.request_id, head.from, 0, is_for_size ? atom("system_limit") : reason[0]});
    return true;
  }
  template <class Message>
  bool operator()(Message& head) {
    if constexpr (requires { head.reason; }) {
      head.reason = reason;
      ControlDispatch{kernel, node}(head);
      return true;
    }
    return false;
  }
};

std::string describe(Refusal why, std::size_t limit) {
  if (why == Refusal::too_deep) return "it is nested deeper than " + std::to_string(kMaxTermDepth);
  if (why == Refusal::equal_keys)
    return "it contains a map with two equal keys (0.0 and -0.0 count as equal)";
  if (why == Refusal::unknown_tag) return "it contains a type that this release does not know";
  if (why == Refusal::too_many_elements)
    return "it has more than " + std::to_string(kMaxFrameElements) + " elements";
  const std::string most = std::to_string(limit) + " bytes (--max-message)";
  if (why == Refusal::too_large) return "it is larger than " + most;
  return "together with other incomplete messages it is larger than " + most;
}

}  // namespace

Connections::Connections(Kernel& kernel)
    : kernel_(kernel),
      budget_(std::make_shared<MessageBudget>(MessageBudget{kernel.config.max_message})) {}

// ---- for the rest of the node ---------------------------------------------------------------

Remote* Connections::find(const Term& node) const {
  if (recent_ != nullptr && recent_->node == node) return recent_;
  const auto found = remotes_.find(node);
  if (found == remotes_.end()) return nullptr;
  recent_ = found->second.get();
  return recent_;
}

Remote* Connections::find_or_begin(const Term& node, Connect connect) {
  Remote* remote = find(node);
  if (remote == nullptr) {
    if (connect == Connect::no || kernel_.halted()) return nullptr;
    begin_attempt(node);
    remote = find(node);
  }
  return remote->doomed ? nullptr : remote;
}

bool Connections::send(const Term& node, Connect connect, const Term& sender,
                       ControlMessage&& message) {
  Remote* const remote = find_or_begin(node, connect);
  if (remote == nullptr) return false;
  if (remote->state == Remote::State::up) {
    Channel& channel = *remote->channel;
    if (!adapt_to_peer(kernel_, channel.connection.peer(), message)) return true;
    mark_dirty(channel);
    send_if_decodable(kernel_, channel, message, sender);
    const Outbox& outbox = channel.connection.outbox();
    if (channel.unwritten + outbox.frames().size() > kBusyBacklog ||
        outbox.waiting(sender) > kBusyLane)
      kernel_.congestion.hold(channel.id, sender);
    return true;
  }
  if (remote->queued.size() >= kMaxSignalsWhileConnecting) {
    doom(*remote, "more than " + std::to_string(kMaxSignalsWhileConnecting) +
                      " signals wait for the connection");
    return false;
  }
  remote->queued.emplace_back(sender, std::move(message));
  return true;
}

bool Connections::is_connected(const Term& node) const {
  const Remote* const remote = find(node);
  return remote != nullptr && remote->state == Remote::State::up && !remote->doomed;
}

bool Connections::offers(const Term& node, DistFlags flag) const {
  return is_connected(node) && (find(node)->channel->connection.common_flags() & flag) != 0;
}

bool Connections::may_connect(const std::string& name, const std::string& address) const {
  const NodeList& allow = kernel_.config.allow;
  return allow.empty() || allow.has(name, host_of(address));
}

std::optional<std::string> Connections::why_no_operator(const Term& node) const {
  const NodeList& operators = kernel_.config.operators;
  if (operators.empty() || node.is_nil()) return std::nullopt;
  const std::string name(node.atom_name());
  if (!is_connected(node)) return name + " has gone";
  const std::string from(host_of(find(node)->channel->address));
  if (operators.has(name, from)) return std::nullopt;
  return name + " from " + from + " is none of the --operators of " + kernel_.config.name;
}

std::vector<Term> Connections::connected() const {
  std::vector<Term> nodes;
  for (const auto& [node, remote] : remotes_) {
    if (remote->state == Remote::State::up && !remote->doomed) nodes.push_back(node);
  }
  return in_term_order(std::move(nodes));
}

std::vector<Traffic> Connections::traffic() const {
  std::vector<Traffic> links;
  for (const auto& [node, remote] : remotes_)
    if (remote->state == Remote::State::up && !remote->doomed)
      links.push_back(
          {node, remote->channel->received, remote->channel->sent, remote->channel->unwritten});
  return links;
}

void Connections::doom(Remote& remote, const std::string& why) {
  if (remote.doomed) return;
  remote.doomed = true;
  doomed_.emplace_back(remote.node, why);
}

// Members that are down are tried every two seconds: one line says why, until that changes.
void Connections::log_end(const Remote& remote, const std::string& why) {
  const std::string about =
      to_text(remote.node, 300) + ": " +
      (why.starts_with(remote.name + ": ") ? why.substr(remote.name.size() + 2) : why);
  if (remote.state == Remote::State::up) {
    failed_.erase(remote.node);
    return kernel_.log(level_of(remote.name), "this node has lost the connection to " + about);
  }
  if (failed_.size() > kMostFailed) failed_.clear();
  const bool again = std::exchange(failed_[remote.node], why) == why;
  const bool refused = why == "closed by the peer";
  kernel_.log(again     ? LogLevel::debug
              : refused ? LogLevel::warning
                        : LogLevel::info,
              "there is no connection to " + about +
                  (refused ? " (is the cookie the same on both sides?)" : ""));
}

void Connections::settle() {
  for (std::size_t i = 0; i < doomed_.size(); ++i) {
    const auto [node, why] = doomed_[i];
    Remote& remote = *find(node);
    log_end(remote, why);
    abandon_attempt(remote);
    if (remote.channel != nullptr && channels_.contains(remote.channel->id))
      close_channel(*remote.channel);
    recent_ = nullptr;
    remotes_.erase(node);
    kernel_.signals.node_down(node);
  }
  doomed_.clear();
  closed_.clear();
}

// ---- attempts of ours -----------------------------------------------------------------------

Remote& Connections::add(const Term& node, const std::string& name) {
  auto remote = std::make_unique<Remote>();
  remote->node = node;
  remote->name = name;
  return *remotes_.emplace(node, std::move(remote)).first->second;
}

void Connections::time_attempt(Remote& remote, Duration limit) {
  remote.deadline = kernel_.time.now + limit;
  attempt_deadlines_.emplace(remote.deadline, remote.node);
}

void Connections::begin_attempt(const Term& node) {
  const auto name = check_node_name(node.is_atom() ? node.atom_name() : BytesView());
  Remote& remote = add(node, name ? *name : std::string());
  if (!name) return doom(remote, name.error());
  if (channels_.size() + lookups_.size() + openings_.size() + waiting_.size() >= kMaxConnections) {
    return doom(remote, "there are " + std::to_string(kMaxConnections) + " connections already");
  }
  if (attempts() >= kMaxAttempts) return waiting_.push_back(node);
  begin_or_yield(remote);
}

bool Connections::somebody_connects_as(const Term& node) const {
  return std::any_of(handshakes_.begin(), handshakes_.end(),
                     [&](ConnectionId id) { return channels_.at(id)->node == node; });
}

// Two nodes that each take the other's connection and give up their own would both be left without.
void Connections::begin_or_yield(Remote& remote) {
  if (!somebody_connects_as(remote.node)) return begin_lookup(remote);
  remote.state = Remote::State::yielding;
  time_attempt(remote, kYield);
}

void Connections::begin_waiting_attempts() {
  while (!waiting_.empty() && attempts() < kMaxAttempts && !kernel_.halted()) {
    const Term node = std::move(waiting_.front());
    waiting_.pop_front();
    Remote* const remote = find(node);
    if (remote != nullptr && remote->state == Remote::State::waiting && !remote->doomed)
      begin_or_yield(*remote);
  }
}

void Connections::begin_lookup(Remote& remote) {
  remote.state = Remote::State::looking_up;
  time_attempt(remote,
               kernel_.config.node_port == 0 ? kernel_.config.handshake_timeout : kEpmdIsSilent);
  const auto port = kernel_.config.static_ports.find(remote.name);
  if (port != kernel_.config.static_ports.end()) return begin_opening(remote, port->second);
  if (kernel_.config.epmd_port == 0)
    return unknown_to_epmd(remote, "no epmd is used and its port is not given");
  open(remote, kernel_.config.epmd_port);
  lookups_.emplace(remote.attempt, Lookup{remote.node, {}});
}

void Connections::unknown_to_epmd(Remote& remote, const std::string& why) {
  const std::uint16_t port = kernel_.config.node_port;
  if (port == 0) return doom(remote, why);
  abandon_attempt(remote);
  time_attempt(remote, kernel_.config.handshake_timeout);
  begin_opening(remote, port);
}

void Connections::begin_opening(Remote& remote, std::uint16_t port) {
  remote.state = Remote::State::opening;
  open(remote, port);
  openings_.emplace(remote.attempt, remote.node);
}

void Connections::open(Remote& remote, std::uint16_t port) {
  remote.attempt = new_id();
  std::string host = remote.name.substr(remote.name.find('@') + 1);
  const bool to_epmd = remote.state == Remote::State::looking_up;
  kernel_.effects.emplace_back(OpenConnection{remote.attempt, std::move(host), port, to_epmd});
}

void Connections::begin_handshake(Remote& remote, ConnectionId id, const std::string& address) {
  ConnectionConfig config = channel_config(HandshakeRole::initiator);
  config.peer = remote.name;
  remote.state = Remote::State::handshaking;
  remote.attempt = 0;
  remote.channel = open_channel(id, std::move(config), remote.node);
  remote.channel->address = address;
  own_handshakes_.insert(id);
  after_input(*remote.channel);
}

// Gives up our own attempt, whatever stage it is at.
void Connections::abandon_attempt(Remote& remote) {
  if (remote.attempt != 0) {
    kernel_.effects.emplace_back(CloseConnection{remote.attempt});
    lookups_.erase(remote.attempt);
    openings_.erase(remote.attempt);
    remote.attempt = 0;
  } else if (remote.state == Remote::State::handshaking && remote.channel != nullptr &&
             channels_.contains(remote.channel->id)) {
    close_channel(*remote.channel);
    remote.channel = nullptr;
  }
}

void Connections::handle_opened(ConnectionId id, const std::string& address) {
  if (const auto lookup = lookups_.find(id); lookup != lookups_.end()) {
    const std::string& name = find(lookup->second.node)->name;
    Bytes request;
    encode_request(EpmdPortRequest{name.substr(0, name.find('@'))}, request);
    kernel_.effects.emplace_back(SendBytes{id, std::move(request)});
  } else if (const auto opening = openings_.find(id); opening != openings_.end()) {
    Remote& remote = *find(opening->second);
    if (!may_connect(remote.name, address)) return doom(remote, "it is none of --allow");
    openings_.erase(opening);
    begin_handshake(remote, id, address);
  }
}

void Connections::handle_failed(ConnectionId id, const std::string& why) {
  const auto lookup = lookups_.find(id);
  const auto opening = openings_.find(id);
  if (lookup == lookups_.end() && opening == openings_.end()) return;
  const bool in_lookup = lookup != lookups_.end();
  Remote& remote = *find(in_lookup ? lookup->second.node : opening->second);
  remote.attempt = 0;
  if (in_lookup) lookups_.erase(lookup);
  else openings_.erase(opening);
  if (in_lookup) return unknown_to_epmd(remote, "the epmd of its host: " + why);
  doom(remote, why);
}

void Connections::handle_epmd_answer(ConnectionId id, Remote& remote, BytesView bytes) {
  const auto answer = lookups_.at(id).reader.feed(bytes);
  if (answer.ok() && !answer->has_value()) return;
  lookups_.erase(id);
  remote.attempt = 0;
  kernel_.effects.emplace_back(CloseConnection{id});
  if (!answer) return doom(remote, answer.error());
  if ((*answer)->result != 0)
    return unknown_to_epmd(remote, "the epmd of its host does not know the name");
  begin_opening(remote, (*answer)->port);
}

// ---- inputs ---------------------------------------------------------------------------------

void Connections::handle_accepted(ConnectionId id, const std::string& address) {
  if (logins_.refuses(kernel_.time.now, std::string(host_of(address))))
    return void(kernel_.effects.emplace_back(CloseConnection{id}));
  if (!kernel_.live() || channels_.size() >= kMaxConnections) {
    kernel_.log_about(std::string(host_of(address)),
                      "refused a connection from " + address + ": " +
                          (kernel_.live() ? "too many already" : "not ready yet"));
    kernel_.effects.emplace_back(CloseConnection{id});
    return;
  }
  if (handshakes_.size() >= kMaxPendingHandshakes) give_up_handshake(host_of(address));
  Channel* const channel = open_channel(id, channel_config(HandshakeRole::acceptor), Term());
  channel->address = address;
  handshakes_.insert(id);
  check(*channel);
}

// So strangers that stall keep nobody out. Who has one already makes room for himself.
void Connections::give_up_handshake(std::string_view newcomer) {
  const auto same = std::find_if(handshakes_.begin(), handshakes_.end(), [&](ConnectionId id) {
    return host_of(channels_.at(id)->address) == newcomer;
  });
  Channel& oldest = *channels_.at(same == handshakes_.end() ? *handshakes_.begin() : *same);
  const std::string why = "its handshake was not done when there were " +
                          std::to_string(kMaxPendingHandshakes) + " more";
  oldest.connection.close();
  channel_failed(oldest, Error{why});
  if (has_lost()) settle();
}

void Connections::handle_bytes(ConnectionId id, BytesView bytes) {
  if (const auto found = channels_.find(id); found != channels_.end()) {
    Channel& channel = *found->second;
    channel.received += bytes.size();
    channel.connection.receive(bytes, kernel_.time.now, channel);
    after_input(channel);
  } else if (const auto lookup = lookups_.find(id); lookup != lookups_.end()) {
    handle_epmd_answer(id, *find(lookup->second.node), bytes);
  }
}

void Connections::handle_closed(ConnectionId id, const std::string& why) {
  if (const auto found = channels_.find(id); found != channels_.end()) {
    Channel& channel = *found->second;
    channel.socket_gone = true;
    channel.connection.close();
    channel_failed(channel, Error{why});
    return;
  }
  handle_failed(id, why);
}

void Connections::handle_timeout() {
  for (const ConnectionId id : std::exchange(refills_, {}))
    if (const auto found = channels_.find(id); found != channels_.end()) mark_dirty(*found->second);
  check_channels();
  check_attempts();
}

void Connections::check_channels() {
  std::vector<ConnectionId> due;
  while (!checks_.empty() && checks_.front().at <= kernel_.time.now) {
    std::pop_heap(checks_.begin(), checks_.end(), later);
    const Check first = checks_.back();
    checks_.pop_back();
    const auto found = channels_.find(first.id);
    if (found == channels_.end() || found->second->checked_at != first.at) continue;
    found->second->checked_at.reset();
    due.push_back(first.id);
  }
  std::sort(due.begin(), due.end());
  for (const ConnectionId id : due) {
    const auto found = channels_.find(id);
    if (found == channels_.end()) continue;
    Channel& channel = *found->second;
    channel.connection.timeout(kernel_.time.now, channel);
    after_input(channel);
  }
}

void Connections::check_attempts() {
  std::vector<Remote*> late;
  while (!attempt_deadlines_.empty() && attempt_deadlines_.begin()->first <= kernel_.time.now) {
    Remote* const remote = find(attempt_deadlines_.extract(attempt_deadlines_.begin()).mapped());
    if (remote == nullptr || remote->doomed || remote->deadline > kernel_.time.now) continue;
    const bool over = remote->state == Remote::State::up ||
                      remote->state == Remote::State::handshaking ||
                      remote->state == Remote::State::waiting;
    if (!over) late.push_back(remote);
  }
  std::ranges::sort(late, {}, &Remote::name);
  for (Remote* const remote : late) {
    const std::string why = "no connection within the set-up time";
    if (remote->state == Remote::State::yielding) begin_lookup(*remote);
    else if (remote->state == Remote::State::looking_up) unknown_to_epmd(*remote, why);
    else doom(*remote, why);
  }
}

// ---- what a channel tells -------------------------------------------------------------------

// Of somebody who says that he is `node`.
NameDecision Connections::decide(const Term& node, const std::string& name) const {
  const Remote* const remote = find(node);
  using enum Remote::State;
  if (remote == nullptr || remote->state == waiting || remote->state == yielding)
    return NameDecision::ok;
  if (remote->state == awaiting) return NameDecision::ok_simultaneous;
  return decide_name(kernel_.config.name, name, remote->state != up, remote->state == up);
}

void Connections::channel_named(Channel& channel, const Peer& peer) {
  if (has_lost()) settle();
  channel.node = atom(peer.name);
  const NameDecision decision = may_connect(peer.name, channel.address)
                                    ? decide(channel.node, peer.name)
                                    : NameDecision::not_allowed;
  channel.connection.accept(decision, kernel_.time.now, channel);
}

bool Connections::channel_still_wanted(Channel& channel) {
  const Remote* const remote = find(channel.node);
  return remote != nullptr && !remote->doomed && remote->channel == &channel;
}

void Connections::channel_up(Channel& channel, const Peer& peer) {
  if (has_lost()) settle();
  handshakes_.erase(channel.id);
  own_handshakes_.erase(channel.id);
  if (channel.connection.role() == HandshakeRole::acceptor) take_over(channel, peer.name);
  Remote* const remote = find(channel.node);
  if (remote == nullptr || remote->channel != &channel) return close_channel(channel);
  remote->state = Remote::State::up;
  kernel_.log(level_of(peer.name), "this node is connected to " + peer.name);
  if (can_be_member(peer)) {
    kernel_.signals.tell_node_monitors(tuple(atom("nodeup"), channel.node));
    if (offers(channel.node, DFLAG_PUBLISHED))
      channel.connection.send(global_in_sync(kernel_.identity.pid(0)));
  }
  for (auto& [sender, message] : std::exchange(remote->queued, {}))
    if (adapt_to_peer(kernel_, peer, message)) send_if_decodable(kernel_, channel, message, sender);
  mark_dirty(channel);
}

// The peer has proved who it is: its connection counts from now on, and no other.
void Connections::take_over(Channel& channel, const std::string& name) {
  if (is_connected(channel.node)) {
    doom(*find(channel.node), "its node has made a new one");
    settle();
  }
  Remote* const known = find(channel.node);
  if (known != nullptr) abandon_attempt(*known);
  (known != nullptr ? *known : add(channel.node, name)).channel = &channel;
}

void Connections::channel_failed(Channel& channel, const Error& error) {
  Remote* const remote = channel.node.is_nil() ? nullptr : find(channel.node);
  const bool current = remote != nullptr && remote->channel == &channel;
  if (current && channel.connection.role() == HandshakeRole::initiator &&
      remote->state == Remote::State::handshaking &&
      channel.connection.handshake_failure() == HandshakeFailure::simultaneous) {
    remote->state = Remote::State::awaiting;
    remote->channel = nullptr;
    attempt_deadlines_.emplace(remote->deadline, remote->node);
  } else if (current) {
    if (channel.connection.handshake_failure() == HandshakeFailure::own_challenge)
      kernel_.log_about(remote->name, error.text);
    doom(*remote, error.text);
  } else if (channel.connection.handshake_failure() != HandshakeFailure::simultaneous &&
             channel.connection.handshake_failure() != HandshakeFailure::given_up) {
    log_stranger(channel, " failed: " + error.text);
    if (channel.connection.handshake_failure() == HandshakeFailure::bad_cookie)
      count_failed_login(channel);
  }
  close_channel(channel);
}

// ---- control messages ------------------------------------------------------------------------

void Connections::channel_refused(Channel& channel, ControlMessage&& head, Refusal why) {
  const std::string text = describe(why, budget_->limit), sender = to_text(channel.node, 300);
  kernel_.log_about(sender, "refused a message from " + sender + ": " + text);
  const bool is_for_size =
      why == Refusal::too_large || why == Refusal::no_memory || why == Refusal::too_many_elements;
  const Term reason =
      is_for_size ? tuple(atom("message_too_large"), binary(text)) : unsupported_term(text);
  if (std::visit(RefusalDispatch{kernel_, channel.node, reason, is_for_size}, head)) return;
  channel.connection.close();
  channel_failed(channel, Error{"a message to this node itself was refused: " + text});
}

void Connections::channel_control(Channel& channel, ControlMessage&& message) {
  std::visit(ControlDispatch{kernel_, channel.node}, message);
}

// ---- output ----------------------------------------------------------------------------------

ConnectionConfig Connections::channel_config(HandshakeRole role) const {
  const NodeConfig& node = kernel_.config;
  ConnectionConfig config;
  config.role = role;
  config.self.name = node.name;
  config.self.creation = kernel_.identity.creation();
  config.self.cookie = node.cookie;
  config.self.flags = kOurFlags | (node.published ? DFLAG_PUBLISHED : 0);
  config.self.has_posed = [this](std::uint32_t challenge) {
    return std::any_of(handshakes_.begin(), handshakes_.end(), [&](ConnectionId id) {
      return channels_.at(id)->connection.challenge() == challenge;
    });
  };
  config.random = [&kernel = kernel_] {
    return kernel.config.secret_random ? kernel.config.secret_random() : kernel.random();
  };
  config.handshake_header = node.handshake_header;
  config.handshake_timeout = node.handshake_timeout;
  config.tick_time = node.tick_time;
  config.budget = budget_;
  config.lane_of = [&kernel = kernel_](const Term& sender) {
    const ProcessEntry* const entry = sender.is_pid() ? kernel.processes.find_pid(sender) : nullptr;
    return entry != nullptr && entry->process->sends_alone() ? sender : Term();
  };
  return config;
}

Channel* Connections::open_channel(ConnectionId id, ConnectionConfig config, Term node) {
  auto channel = std::make_unique<Channel>(*this, id, std::move(config), kernel_.time.now);
  channel->node = std::move(node);
  Channel* const opened = channel.get();
  channels_.emplace(id, std::move(channel));
  if (reading_limited_) update_pause(*opened);
  return opened;
}

void Connections::mark_dirty(Channel& channel) {
  if (channel.dirty) return;
  channel.dirty = true;
  dirty_.push_back(channel.id);
}

void Connections::flush() {
  // A node that halts has no later chance to send the rest of its large messages.
  if (kernel_.halted())
    for (const auto& [id, channel] : channels_)
      if (channel->connection.outbox().cut(SIZE_MAX) > 0) mark_dirty(*channel);
  std::vector<ConnectionId> dirty;
  dirty.swap(dirty_);
  for (const ConnectionId id : dirty) {
    const auto found = channels_.find(id);
    if (found == channels_.end()) continue;
    Channel& channel = *found->second;
    channel.dirty = false;
    flush(channel);
    check(channel);
    fail_if_stalled(channel);
  }
  if (has_lost()) settle();
  begin_waiting_attempts();
  closed_.clear();
}

void Connections::flush(Channel& channel) {
  if (channel.connection.up())
    channel.room -= std::min(channel.room, channel.connection.outbox().cut(channel.room));
  if (!channel.connection.has_output()) return;
  if (channel.unwritten == 0) channel.written_at = kernel_.time.now;
  Bytes bytes = channel.connection.take_output(kernel_.time.now);
  channel.sent += bytes.size();
  channel.unwritten += bytes.size();
  kernel_.effects.emplace_back(SendBytes{channel.id, std::move(bytes)});
  if (channel.unwritten > kBacklogHighWater) {
    channel.slow = true;
    update_pause(channel);
  }
}

// Ticks make sure that this is looked at four times in the tick time.
void Connections::fail_if_stalled(Channel& channel) {
  const std::size_t backlog = channel.unwritten + channel.connection.outbox().waiting();
  const Duration stall = kernel_.time.now - channel.written_at;
  if (channel.unwritten == 0 || stall < kShortStall) return;
  if (backlog > kBacklogHardLimit) {
    channel.slow = true;
    update_pause(channel);
  }
  if (stall < (backlog > kBacklogHardLimit ? kLongestStall : kernel_.config.tick_time)) return;
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(stall).count();
  channel.connection.close();
  channel_failed(channel, Error{"it has not taken any of " + std::to_string(backlog) +
                                " bytes for " + std::to_string(seconds) + " s"});
}

void Connections::handle_written(ConnectionId id, std::size_t count) {
  const auto found = channels_.find(id);
  if (found == channels_.end()) return;
  Channel& channel = *found->second;
  channel.unwritten -= std::min(count, channel.unwritten);
  channel.written_at = kernel_.time.now;
  channel.room = std::min(channel.room + count, kFragmentsInFlight);
  const Outbox& outbox = channel.connection.outbox();
  // The driver would not read from anybody for as long as this peer takes fragments at once.
  if (outbox.waiting() > 0 && std::ranges::count(refills_, id) == 0) refills_.push_back(id);
  if (channel.unwritten <= kBusyBacklog / 2)
    kernel_.congestion.release(
        id, [&](const Term& sender) { return outbox.waiting(sender) <= kBusyLane / 2; });
  if (channel.slow && channel.unwritten < kBacklogLowWater) {
    channel.slow = false;
    update_pause(channel);
  }
}

void Connections::limit_reading(bool limited) {
  reading_limited_ = limited;
  std::vector<ConnectionId> ids;
  for (const auto& [id, channel] : channels_) ids.push_back(id);
  std::sort(ids.begin(), ids.end());
  for (const ConnectionId id : ids) update_pause(*channels_.at(id));
}

void Connections::update_pause(Channel& channel) {
  const bool pause = channel.slow || reading_limited_;
  if (pause == channel.paused) return;
  channel.paused = pause;
  channel.connection.reading_paused(pause, kernel_.time.now);
  kernel_.effects.emplace_back(PauseReading{channel.id, pause});
  check(channel);
}

void Connections::close_channel(Channel& channel) {
  if (!channel.socket_gone) {
    flush(channel);
    kernel_.effects.emplace_back(CloseConnection{channel.id});
  }
  kernel_.congestion.release(channel.id, [](const Term&) { return true; });
  handshakes_.erase(channel.id);
  own_handshakes_.erase(channel.id);
  channel.connection.close();
  const auto found = channels_.find(channel.id);
  closed_.push_back(std::move(found->second));
  channels_.erase(found);
}

void Connections::log_stranger(const Channel& channel, const std::string& what) {
  kernel_.log_about(std::string(host_of(channel.address)),
                    "a connection from " + channel.address + what);
}

// The users of this host are let in: one of them may be its operator.
void Connections::count_failed_login(const Channel& channel) {
  const std::string host(host_of(channel.address));
  if (host == kThisHost || !logins_.failed(kernel_.time.now, host)) return;
  kernel_.log(LogLevel::warning, host + " came with a wrong cookie " +
                                     std::to_string(LoginLimit::kFailures) +
                                     " times in 10 s: for the rest of them it is refused");
}

void Connections::after_input(Channel& channel) {
  if (!channels_.contains(channel.id)) return;
  if (channel.connection.has_output()) mark_dirty(channel);
  check(channel);
}

// Most time-outs move to later. They are not moved here, but looked at again when they were due.
void Connections::check(Channel& channel) {
  const auto at = channel.connection.next_timeout();
  if (!at || (channel.checked_at && *channel.checked_at <= *at)) return;
  channel.checked_at = *at;
  checks_.push_back({*at, channel.id});
  std::push_heap(checks_.begin(), checks_.end(), later);
  if (checks_.size() < 1'024 || checks_.size() < 4 * channels_.size()) return;
  std::erase_if(checks_, [this](const Check& each) {
    const auto found = channels_.find(each.id);
    return found == channels_.end() || found->second->checked_at != each.at;
  });
  std::make_heap(checks_.begin(), checks_.end(), later);
}

std::optional<Instant> Connections::next_timeout() const {
  if (!refills_.empty()) return kernel_.time.now;
  std::optional<Instant> next;
  if (!checks_.empty()) next = checks_.front().at;
  if (!attempt_deadlines_.empty() && (!next || attempt_deadlines_.begin()->first < *next))
    next = attempt_deadlines_.begin()->first;
  return next;
}

}  // namespace supervisorring
