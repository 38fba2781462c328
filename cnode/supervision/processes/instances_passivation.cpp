// The command that ends an idle server on demand in place of its handoff.
#include "supervision/processes/instances.h"
#include "supervision/processes/local_sup.h"

namespace supervisorring {

// A C++ instance beside a BEAM has two queues. The gate is asked last, since it takes new requests.
void Instances::run(ProcessContext& context, const Ticket& ticket,
                    const handoff::Passivate& passivate) {
  const Term& pid = passivate.instance.pid;
  const Term verb = tuple(atom("passivate_paused"), pid);
  if (!passivate.instance.native) return instruct(ticket, verb);
  const auto answered = [=, this](ProcessContext& own, const Result<Term>& is_idle) {
    if (!is_idle || !is_idle->is_atom("true")) not_passivated(own, ticket, pid);
    else if (settings_.host->kind() == MemberKind::beam) instruct(ticket, verb);
    else passivated(own, ticket, pid);
  };
  when_paused(context, pid, [=, this](ProcessContext& own) {
    is_native_idle(own, native_, pid, settings_.migrate_timeout, answered);
  });
}

void Instances::not_passivated(ProcessContext& context, const Ticket& ticket, const Term& pid) {
  if (sup_.local->id_of(pid)) report(context, ticket, {});
  else fail(context, ticket, "it does not run any more");
}

void Instances::passivated(ProcessContext& context, const Ticket& ticket, const Term& pid) {
  const Instant now = context.time().now;
  paused_.erase(pid);
  const auto view = sup_.local->find(ticket.id);
  if (view && view->pid == pid && view->state == Supervisor::ChildState::running) {
    if (is_native(ticket.id)) {
      ++passing_on_;
      stop_native(
          context, native_, pid, std::min(view->spec.shutdown_ms, kMostShutdownMs),
          [this](ProcessContext&, const Term&) { --passing_on_; },
          tuple(atom("shutdown"), atom("passivated")));
    }
    sup_.local->moved_away(ticket.id, now);
    sup_.servers->passivated();
    local_.forget_holding(ticket.id);
  }
  // The store keeps the claim of a child that moves, so the move ends before it sees the table.
  sup_.manager->passivated_for_move(ticket, now);
  local_.to_manager(context, [](ChildManager& manager, Instant at) { manager.table_changed(at); });
  local_.perform(context);
}

}  // namespace supervisorring
