// What each control message of a peer does.
#include "otp/node/connections.h"
#include "otp/node/kernel.h"
#include "otp/node/outgoing_terms.h"
#include "otp/node/rpc.h"
#include "otp/term/extent.h"

namespace supervisorring {
namespace {

// `node`: who sent the message.
struct ControlDispatch {
  Kernel& kernel;
  const Term& node;

  void deliver(ProcessEntry* entry, Term&& message) {
    if (entry != nullptr) kernel.message_from_outside(node, *entry, std::move(message));
  }
  void operator()(Send& message) {
    deliver(kernel.processes.find_pid(message.to), std::move(message.message));
  }
  void operator()(RegSend& message) {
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
    return fail_request(kernel.processes.find_pid(head.to), head.message);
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

}  // namespace supervisorring
