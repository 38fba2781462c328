#include "supervision/supervisor/instance_kind.h"

namespace supervisorring {

TransferCall transfer_call(const handoff::Transfer& transfer, const Term& spec) {
  const auto checked = check_child_spec(spec, std::nullopt);
  const auto* const child = std::get_if<ChildSpec>(&checked);
  const Term arguments =
      list({child != nullptr ? tuple(child->id, to_term(child->type), child->modules) : Term(),
            transfer.from.access, transfer.to.access});

  if (transfer.longer == handoff::Longer::to) return {atom("conflict_or_keep"), arguments, true};
  // Two C++ instances have their conflict(), for which migrate must not stand in.
  if (transfer.longer == handoff::Longer::from && !(transfer.from.native && transfer.to.native))
    return {atom("conflict_or_migrate"), arguments, true};
  return {atom(transfer.callback == handoff::Callback::conflict ? "conflict" : "migrate"),
          arguments};
}

handoff::Callback callback_named(const Term& name) {
  if (name.is_atom("conflict")) return handoff::Callback::conflict;
  return name.is_atom("migrate") ? handoff::Callback::migrate : handoff::Callback::none;
}

void InstanceKind::paused(ProcessContext& context, const Ticket& ticket, handoff::Done done) {
  if (const auto view = sup_.local->find(ticket.id))
    done.history = context.time().now - view->history_since;
  parts_.report(context, ticket, std::move(done));
}

void InstanceKind::transferred(ProcessContext& context, const Ticket& ticket,
                               const handoff::Done& done) {
  parts_.report(context, ticket, done);
}

void InstanceKind::stays_active(ProcessContext& context, const Ticket& ticket, const Term& pid) {
  if (sup_.local->id_of(pid)) parts_.report(context, ticket, {});
  else parts_.fail(context, ticket, kDoesNotRun);
}

void InstanceKind::passivated(ProcessContext& context, const Ticket& ticket, const Term& pid) {
  const Instant now = context.time().now;
  parts_.table.release(pid);
  const auto view = sup_.local->find(ticket.id);
  if (view && view->pid == pid && view->state == Supervisor::ChildState::running) {
    end_passivated(context, view->spec, pid);
    sup_.local->moved_away(ticket.id, now);
    sup_.servers->passivated();
    parts_.end_holding(ticket.id);
  }
  // The store keeps the claim of a child that moves, so the move ends before it sees the table.
  sup_.manager->handoffs().done(ticket, {.idle = true}, now);
  sup_.tell_manager(context, [](ChildManager& manager, Instant at) { manager.table_changed(at); });
}

namespace {

class BeamInstances final : public InstanceKind {
 public:
  using InstanceKind::InstanceKind;

  void pause(ProcessContext&, const Ticket& ticket, const handoff::Pause& pause) override {
    parts_.host.instruct(
        ticket, tuple(atom("pause"), pause.pid, Term::boolean(pause.suspend), timeout_ms()));
  }

  void transfer(ProcessContext&, const Ticket& ticket, const handoff::Transfer& transfer) override {
    const TransferCall call = transfer_call(transfer, transfer.spec);
    parts_.host.instruct(
        ticket, tuple(atom("transfer"), tuple(sup_.module, call.function, call.arguments),
                      (transfer.from_shadow ? transfer.to : transfer.from).pid, timeout_ms()));
  }

  void stop(ProcessContext& context, const Ticket& ticket, const Term& pid) override {
    const auto view = sup_.local->find(ticket.id);
    if (view && view->pid == pid && sup_.local->id_of(pid) &&
        view->spec.shutdown != ShutdownKind::brutal_kill)
      parts_.advance(ticket.id, pid, InstanceTable::Phase::terminating);
    parts_.calls.remove(context, ticket.id, [this, ticket](ProcessContext& own, const Term&) {
      parts_.report(own, ticket, {});
    });
  }

  void resume(ProcessContext&, const Ticket& ticket, const Term&) override {
    parts_.host.instruct(ticket, atom("resume"));
  }

  void retire(ProcessContext&, const Ticket& ticket, const handoff::Retire& retire) override {
    parts_.host.instruct(ticket, tuple(atom("retire"), retire.instance.pid, retire.successor,
                                       Term::boolean(retire.by_pid)));
  }

  void passivate(ProcessContext&, const Ticket& ticket, const Term& pid) override {
    parts_.host.instruct(ticket, tuple(atom("passivate_paused"), pid));
  }

 private:
  Term timeout_ms() const {
    return integer(parts_.settings.migrate_timeout() / std::chrono::milliseconds(1));
  }
};

}  // namespace

std::unique_ptr<InstanceKind> beam_instances(const SupParts& parts) {
  return std::make_unique<BeamInstances>(parts);
}

}  // namespace supervisorring
