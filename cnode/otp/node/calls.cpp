#include "otp/node/calls.h"

#include "otp/node/kernel.h"
#include "otp/node/port_link.h"
#include "otp/node/rpc.h"

namespace supervisorring {
namespace {

// What the exit reason of the process that ran the call means, as in erpc's result/4.
CallResult erpc_result(const Term& mark, const Term& reason) {
  if (reason.is_tuple() && reason.size() >= 3 && reason[0] == mark) {
    if (reason.size() == 3 && reason[1].is_atom("return")) return {true, reason[2]};
    if (reason.size() == 3 && (reason[1].is_atom("throw") || reason[1].is_atom("exit")))
      return {false, tuple(reason[1], reason[2])};
    if (reason.size() == 4 && reason[1].is_atom("error"))
      return {false, tuple(atom("exception"), reason[2], reason[3])};
    if (reason.size() == 3 && reason[1].is_atom("error")) return {false, reason[2]};
  }
  if (reason.is_atom("noconnection")) return {false, tuple(atom("erpc"), reason)};
  return {false, tuple(atom("exit"), tuple(atom("signal"), reason))};
}

}  // namespace

Calls::Begun Calls::begin(ProcessEntry& self, WatchKind kind, Duration timeout,
                          CallContinuation then) {
  Begun call;
  call.ref = kernel_.identity.make_ref(RefKind::call);
  call.key = *kernel_.identity.key_of(call.ref);
  call.watch.kind = kind;
  call.watch.then = std::move(then);
  aliases_.emplace(call.key, self.number);
  const bool for_ever = timeout > Duration::max() / 2;
  if (!for_ever)
    kernel_.timers.set(call.key, kernel_.time.now + timeout,
                       {TimerKind::call_timeout, self.number, call.key, Term(), Term()});
  return call;
}

void Calls::call(ProcessEntry& self, const Term& to, const Term& request, CallOptions options,
                 CallContinuation then) {
  if (self.ending) return;
  auto [ref, key, watch] = begin(self, WatchKind::call, options.timeout, std::move(then));
  if (kernel_.signals.outside(to)) {
    self.watching.try_emplace(key, std::move(watch));
    return kernel_.port->call(key, to, request, options.timeout);
  }
  kernel_.signals.monitor(self, key, ref, to, std::move(watch));
  const bool remote_pid = to.is_pid() && !(to.node() == kernel_.identity.node());
  const bool remote_name = to.is_tuple(2) && !(to[1] == kernel_.identity.node());
  const bool remote = remote_pid || remote_name;
  const bool by_alias =
      !remote || kernel_.connections.offers(remote_pid ? to.node() : to[1], kAliasFlags);
  const Term tag = by_alias ? Term::list({atom("alias")}, ref) : ref;
  const Term& caller = !remote && options.on_behalf_of.is_pid() ? options.on_behalf_of : self.pid;
  kernel_.send(self.pid, to, tuple(atom("$gen_call"), tuple(caller, tag), request), Connect::yes);
}

void Calls::erpc(ProcessEntry& self, const Term& node, const Term& module, const Term& function,
                 std::vector<Term> arguments, Duration timeout, CallContinuation then) {
  if (self.ending) return;
  auto [ref, key, watch] = begin(self, WatchKind::erpc, timeout, std::move(then));
  if (kernel_.port) {
    self.watching.try_emplace(key, std::move(watch));
    return kernel_.port->erpc(key, node, module, function, std::move(arguments), timeout);
  }
  if (node == kernel_.identity.node()) {
    const auto worker =
        kernel_.spawn(std::make_unique<RpcProcess>(kernel_, Term(), RpcMode::erpc_call, module,
                                                   function, Term::list(std::move(arguments)), ref),
                      {});
    kernel_.signals.monitor(self, key, ref, worker.value_or(Term()), std::move(watch));
    return;
  }
  watch.target = node;
  watch.order = kernel_.signals.next_order();
  self.watching.try_emplace(key, std::move(watch));
  kernel_.signals.tie(node, self, Signals::Tie::watching);
  // If it cannot be sent, node_down follows. adapt_to_peer() replaces the group leader.
  kernel_.connections.send(
      node, Connect::yes, self.pid,
      SpawnRequest{ref, self.pid, self.pid, atom("erpc"), atom("execute_call"),
                   list({atom("monitor")}),
                   list({ref, module, function, Term::list(std::move(arguments))})});
}

bool Calls::take_reply(ProcessEntry& self, const Term& message) {
  const auto take = [&](const Term& ref, bool ok, const Term& value) {
    if (!kernel_.identity.is_call_ref(ref)) return false;
    const RefKey key = *kernel_.identity.key_of(ref);
    const auto watch = self.watching.find(key);
    if (watch != self.watching.end() && watch->second.kind == WatchKind::call)
      finish(self, key, {ok, value});
    return true;
  };
  // From ProcessContext::fail_call()
  if (message.is_tagged("DOWN", 5)) return take(message[1], false, message[4]);
  if (!message.is_tuple(2)) return false;
  const Term* tag = &message[0];
  if (tag->type() == TermType::list) {
    if (tag->size() != 1 || !(*tag)[0].is_atom("alias")) return false;
    tag = &tag->tail();
  }
  return take(*tag, true, message[1]);
}

void Calls::perform_down(ProcessEntry& self, RefKey key, const Term& reason) {
  const Watch& watch = self.watching.at(key);
  if (watch.kind == WatchKind::call) return finish(self, key, {false, reason});
  if (watch.spawn_failed) return finish(self, key, {false, tuple(atom("erpc"), reason)});
  finish(self, key, erpc_result(kernel_.identity.ref_of(key, RefKind::call), reason));
}

void Calls::handle_timeout(PidNumber owner, RefKey key) {
  ProcessEntry* const self = kernel_.processes.find(owner);
  if (self == nullptr) return;
  const auto watch = self->watching.find(key);
  if (watch == self->watching.end()) return;
  const Term timeout = atom("timeout");
  finish(*self, key,
         {false, watch->second.kind == WatchKind::call ? timeout : tuple(atom("erpc"), timeout)});
}

void Calls::handle_answer(RefKey key, CallResult result) {
  const auto owner = aliases_.find(key);
  ProcessEntry* const self =
      owner == aliases_.end() ? nullptr : kernel_.processes.find(owner->second);
  if (self != nullptr && self->watching.contains(key)) finish(*self, key, std::move(result));
}

void Calls::handle_spawn_reply(const SpawnReply& message) {
  const auto key = kernel_.identity.key_of(message.request_id);
  ProcessEntry* const self = kernel_.processes.find_pid(message.to);
  if (!key || self == nullptr) return;
  const auto watch = self->watching.find(*key);
  if (watch == self->watching.end() || watch->second.kind != WatchKind::erpc) return;
  if (message.result.is_pid()) {
    if (message.result.node() == watch->second.target) watch->second.target = message.result;
    return;
  }
  watch->second.spawn_failed = true;
  kernel_.queue.push({SignalKind::down, self->number, *key, Term(), message.result});
}

void Calls::abandon(ProcessEntry& self, RefKey key) {
  aliases_.erase(key);
  kernel_.timers.cancel(key);
  if (kernel_.port) kernel_.port->cancel(key);
  kernel_.signals.demonitor(self, key, kernel_.identity.ref_of(key, RefKind::call));
}

std::optional<PidNumber> Calls::alias_owner(const Term& alias) const {
  const auto key = kernel_.identity.key_of(alias);
  if (!key) return std::nullopt;
  const auto owner = aliases_.find(*key);
  return owner == aliases_.end() ? std::nullopt : std::optional(owner->second);
}

void Calls::finish(ProcessEntry& self, RefKey key, CallResult result) {
  CallContinuation then = std::move(self.watching.at(key).then);
  abandon(self, key);
  kernel_.enter(self, [&](ProcessContext& context) { then(context, std::move(result)); });
}

}  // namespace supervisorring
