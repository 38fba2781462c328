#include "supervision/timers/server_access.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "otp/supervisor/lost_child.h"
#include "worker/server/call_format.h"
#include "worker/server/wall_time.h"

namespace supervisorring {
namespace {

constexpr Duration kActivationTimeout = std::chrono::seconds(10);
// A handler may take long, and the dispatcher does not wait for this when a member fails.
constexpr Duration kDeliveryTimeout = std::chrono::minutes(10);

bool is_sudden_death(const Term& reason) {
  if (lost::may_be_cause(reason)) return true;
  for (const char* const orderly : {"noproc", "timeout", "normal", "shutdown", "killed"})
    if (reason.is_atom(orderly) || reason.is_tagged(orderly, 2)) return false;
  return !reason.is_tagged("mailbox_full", 2);
}

ServerAnswer read_served(const CallResult& result) {
  using enum ServerAnswer::Kind;
  const Term& served = result.value;
  if (!result.ok || !served.is_tagged("$served", 3) || !served[2].is_tuple(2))
    return {unavailable, served, !result.ok && is_sudden_death(served)};
  const Term& value = served[2][1];
  if (served[2][0].is_atom("ok")) return {replied, value};
  const bool is_refusal = served[1].is_atom("late") || value.is_atom("expired") ||
                          value.is_atom("overloaded") || value.is_tagged("mailbox_full", 2);
  return {is_refusal ? unavailable : failed, value};
}

// No request is sent twice under one key, so the server may forget each at once.
void call_table(ProcessContext& context, const Term& pid, const Term& request, const Term& meta,
                WallMs as_of, ServerAccess::Then then) {
  const Term key = context.make_ref();
  const WallMs expires = as_of + ServerAccess::kRequestLife;
  const ServerCall call{
      .request = request, .id = ServerCall::Id{key, expires, expires}, .meta = meta};
  context.call(pid, call.term(), {kDeliveryTimeout},
               [key, then = std::move(then)](ProcessContext& own, const CallResult& result) {
                 if (result.value.is_tagged("$served", 3) && result.value[1].is_pid())
                   own.send_noconnect(result.value[1], tuple(atom("$forget"), key));
                 then(own, read_served(result));
               });
}

}  // namespace

Result<std::vector<MessageRow>> message_rows_in(const StoreResult& read,
                                                std::optional<RowKind> only) {
  if (!read) return Error{read.reason().as_text().value_or(to_text(read.reason(), 200))};
  std::vector<MessageRow> rows;
  if (read.value().is_nil()) return rows;
  try {
    for (const store::SideRow& side_row : read_side_rows(read.value()[1]))
      if (const auto kind = kind_of_row(side_row.name); kind && (!only || kind == only))
        rows.push_back(MessageRow::decode(side_row));
  } catch (const BadTerm& error) { return Error{error.what()}; }
  return rows;
}

SupervisorState* ServerAccess::supervisor(const Term& name) const {
  SupervisorState* const sup = supervisors_.find(name);
  return sup != nullptr && sup->runs() && sup->flags.on_demand ? sup : nullptr;
}

// A member without the module does not know what it hides, unless the ring has only C nodes.
Disclosure ServerAccess::disclosure(const Term& name) const {
  const SupervisorState* const sup = supervisor(name);
  const auto is_c_node = [this](const Term& node) {
    if (node == peers_.ring.self()) return settings_.host->kind() == MemberKind::native;
    const PeerInfo* const peer = peers_.find(node);
    return peer != nullptr && peer->hello && !peer->is_beam();
  };
  const bool hides_nothing = (sup != nullptr && sup->flags.on_demand->hides_nothing) ||
                             std::ranges::all_of(peers_.ring.nodes(), is_c_node);
  return hides_nothing ? Disclosure::all_but_structs : Disclosure::tags_only;
}

bool ServerAccess::owns(ProcessContext& context, const Term& server) const {
  const auto [name, id] = key_of_server(server);
  SupervisorState* const sup = supervisor(name);
  return sup != nullptr && resolver_.owner_of(*sup, id).node == context.node_name();
}

void ServerAccess::activate(ProcessContext& context, const Term& server, const Then& then) {
  recent_.erase(server);
  find_owner(context, server, [=, this](ProcessContext& own, const ServerAnswer& owner) {
    if (owner.kind != ServerAnswer::Kind::replied) then(own, owner);
    else activate_on(own, owner.value, server, then);
  });
}

void ServerAccess::activate_on(ProcessContext& context, const Term& node, const Term& server,
                               const Then& then) {
  using enum ServerAnswer::Kind;
  const bool was_alive = context.is_connected(node);
  const auto activated = [=, this](ProcessContext& own, const CallResult& result) {
    const Term& value = result.value;
    if (!result.ok) return then(own, {unavailable, value, was_alive && is_sudden_death(value)});
    if (const Term* const reason = server::failure_in(value)) return then(own, {failed, *reason});
    const Term* const pid = server::reply_in(value);
    if (pid == nullptr || !pid->is_pid()) return then(own, {unavailable, value});
    recent_.add(server, *pid, own.time().now);
    then(own, {replied, *pid});
  };
  const auto [name, id] = key_of_server(server);
  context.call(tuple(name, node), tuple(atom("activate"), id), {kActivationTimeout}, activated);
}

void ServerAccess::find_owner(ProcessContext& context, const Term& server, const Then& then) const {
  using enum ServerAnswer::Kind;
  const auto at_owner = [then](ProcessContext& own, const CallResult& owner) {
    then(own, {owner.ok && owner.value.is_atom() ? replied : unavailable, owner.value});
  };

  const auto [name, id] = key_of_server(server);
  if (SupervisorState* const sup = supervisors_.find(name); sup != nullptr && sup->runs()) {
    const auto owner = resolver_.owner_of(*sup, id);
    return at_owner(context, {owner.node.has_value(), owner.node.value_or(owner.why)});
  }
  for (const auto& [node, peer] : peers_.connected)
    if (peer.hello && peer.hello->runs(name) && peers_.ring.is_up(node) &&
        views_.kinship_of(node) != Kinship::foreign)
      return context.erpc(node, atom("supervisorring"), atom("find"), {name, id},
                          kActivationTimeout, at_owner);
  then(context, {failed, binary("no member runs that supervisor")});
}

std::optional<Term> ServerAccess::recent_pid(ProcessContext& context, const Term& server) const {
  return recent_.find(server, context.time().now);
}

void ServerAccess::ask(ProcessContext& context, const Term& pid, const TableChange& change,
                       WallMs as_of, Then then) {
  const auto* const run = change.job ? std::get_if<table::RunHandler>(&*change.job) : nullptr;
  call_table(context, pid, change.term(), run != nullptr ? run->meta : Term(), as_of,
             std::move(then));
}

void ServerAccess::ask(ProcessContext& context, const Term& pid, const TableQuery& query,
                       Then then) {
  call_table(context, pid, query.term(), {}, wall_ms(context), std::move(then));
}

void ServerAccess::activate_and_ask(ProcessContext& context, const Term& server,
                                    const TableChange& request, const Then& then) {
  activate(context, server, [=, this](ProcessContext& own, const ServerAnswer& pid) {
    if (pid.kind != ServerAnswer::Kind::replied) then(own, pid);
    else ask(own, pid.value, request, wall_ms(own), then);
  });
}

void ServerAccess::read(ProcessContext& context, const Term& server, Rows then,
                        std::optional<RowKind> only) const {
  const auto read = [only, then = std::move(then)](ProcessContext& own, const StoreResult& result) {
    then(own, message_rows_in(result, only));
  };
  store_.read(context, key_of_server(server), answer_in_caller(context, read));
}

}  // namespace supervisorring
