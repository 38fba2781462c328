#include "otp/node/peer_abilities.h"

#include "otp/node/kernel.h"

namespace supervisorring {
namespace {

DistFlags flag_to_monitor(const Term& target) {
  return target.is_pid() ? DFLAG_DIST_MONITOR : DFLAG_DIST_MONITOR_NAME;
}

// `init` is the first process of every BEAM, and passes I/O requests on to `user`. With it as the
// group leader, a function prints and logs on the node where it runs.
Term init_process_of(const Peer& peer) { return Term::pid(atom(peer.name), 0, 0, peer.creation); }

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

}  // namespace supervisorring
