#include "otp/node/outgoing_terms.h"

#include "otp/node/kernel.h"
#include "otp/term/extent.h"

namespace supervisorring {
namespace {

DistFlags flag_to_monitor(const Term& target) {
  return target.is_pid() ? DFLAG_DIST_MONITOR : DFLAG_DIST_MONITOR_NAME;
}

// `init` is the first process of every BEAM, and passes I/O requests on to `user`. With it as the
// group leader, a function prints and logs on the node where it runs.
Term init_process_of(const Peer& peer) { return Term::pid(atom(peer.name), 0, 0, peer.creation); }

const Term* payload_in(const ControlMessage& message) {
  return std::visit(
      [](const auto& signal) -> const Term* {
        if constexpr (requires { signal.message; }) return &signal.message;
        else if constexpr (requires { signal.reason; }) return &signal.reason;
        else if constexpr (requires { signal.arguments; }) return &signal.arguments;
        else return nullptr;
      },
      message);
}

// Only a BEAM has an atom cache. A C node refuses a single message itself.
std::optional<std::string> why_undecodable(const ControlMessage& message, DistFlags peer) {
  const Term* const payload = payload_in(message);
  if (payload == nullptr || (peer & DFLAG_DIST_HDR_ATOM_CACHE) == 0 || is_member_protocol(*payload))
    return std::nullopt;
  TermExtent extent = measure(*payload);
  if ((peer & DFLAG_NATIVE_RECORDS) != 0) extent.has_record = false;
  return beyond_some_otp(extent);
}

// Tells whoever waits for a signal that is not sent.
struct FailSignal {
  Kernel& kernel;
  Channel& channel;
  const Term& sender;
  const Term& reason;

  Term down(const Term& reference) const {
    return tuple(atom("DOWN"), reference, atom("process"), sender, reason);
  }
  void fail_if_call(const Term& message) const {
    if (!message.is_tagged("$gen_call", 3) || !message[1].is_tuple(2)) return;
    const Term& tag = message[1][1];
    const Term& reference = tag.is_list() ? tag.tail() : tag;
    if (reference.is_reference()) kernel.send(sender, reference, down(reference), Connect::no);
  }
  void operator()(const AliasSend& reply) const {
    channel.connection.send(AliasSend{reply.from, reply.alias, down(reply.alias)}, sender);
  }
  void operator()(const SpawnRequest& request) const {
    kernel.calls.handle_spawn_reply({request.request_id, request.from, 0, reason[0]});
  }
  template <class Message>
  void operator()(const Message& signal) const {
    if constexpr (requires { signal.message; }) {
      fail_if_call(signal.message);
    } else if constexpr (requires { signal.reason; }) {
      Message replaced = signal;
      replaced.reason = reason;
      channel.connection.send(replaced, sender);
    }
  }
};

}  // namespace

bool adapt_to_peer(Kernel& kernel, const Peer& peer, ControlMessage& message) {
  const auto offers = [&peer](DistFlags flag) { return (peer.flags & flag) != 0; };
  if (std::holds_alternative<AliasSend>(message)) return offers(kAliasFlags);
  if (const auto* const monitor = std::get_if<MonitorP>(&message))
    return offers(flag_to_monitor(monitor->target));
  if (const auto* const demonitor = std::get_if<DemonitorP>(&message))
    return offers(flag_to_monitor(demonitor->target));
  if (auto* const spawn = std::get_if<SpawnRequest>(&message)) {
    if (!offers(DFLAG_SPAWN)) {
      kernel.calls.handle_spawn_reply({spawn->request_id, spawn->from, 0, atom("notsup")});
      return false;
    }
    spawn->group_leader = init_process_of(peer);
  }
  if (const auto* const unlink = std::get_if<UnlinkId>(&message);
      unlink != nullptr && !offers(DFLAG_UNLINK_ID)) {
    kernel.signals.handle_unlink_id_ack({unlink->id, unlink->to, unlink->from});
    message = Unlink{unlink->from, unlink->to};
  }
  return true;
}

RegSend global_in_sync(const Term& sender) {
  return {sender, atom("global_name_server"),
          tuple(atom("$gen_cast"), tuple(atom("in_sync"), sender.node(), atom("true")))};
}

void send_if_decodable(Kernel& kernel, Channel& channel, const ControlMessage& message,
                       const Term& sender) {
  const Peer& peer = channel.connection.peer();
  const auto cause = why_undecodable(message, peer.flags);
  if (!cause) return void(channel.connection.send(message, sender));
  kernel.log_about(peer.name, "refused a message to " + peer.name + ": " + *cause);
  const Term reason = unsupported_term(*cause);
  std::visit(FailSignal{kernel, channel, sender, reason}, message);
}

}  // namespace supervisorring
