#include "supervision/supervisor/instance_kind.h"

#include <algorithm>

namespace supervisorring {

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

void when_paused(ProcessContext& context, const SupParts& parts, const Term& pid,
                 const ProcessWork& then) {
  const InstanceTable::Entry* const entry = parts.table.find(pid);
  if (entry != nullptr && entry->phase() >= InstanceTable::Phase::paused) return then(context);
  if (const auto id = parts.sup.local->id_of(pid))
    parts.advance(*id, pid, InstanceTable::Phase::paused);
  pause_native(context, parts.native, pid, parts.settings.migrate_timeout(),
               [then](ProcessContext& own, const Result<Term>&) { then(own); });
}

namespace {

using handoff::Callback;

// The function of the user that carries a state.
struct TransferCall {
  Term function;
  Term arguments;  // [Child, From, To]
  // The function is one of supervisorring_transfer, which gets the supervisor's module too.
  bool settles_merge = false;
};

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

// What the two kinds of C++ instance have in common.
class NativeInstances : public InstanceKind {
 public:
  using InstanceKind::InstanceKind;

  // A server is asked whether it owes replies once it has handled its queue.
  void paused(ProcessContext& context, const Ticket& ticket, handoff::Done done) override {
    const auto view = sup_.local->find(ticket.id);
    const Term pid = done.instance.pid;
    // The handoff may have ended meanwhile, and then nobody would resume the instance.
    if (ticket.side != handoff::Side::source || !view || !view->spec.is_on_demand() ||
        !sup_.local->is_handing_off(pid))
      return InstanceKind::paused(context, ticket, std::move(done));

    const auto answered = [=, this](ProcessContext& own, const CallResult& owes) mutable {
      done.owes_replies = owes.ok && owes.value.is_atom("true");
      InstanceKind::paused(own, ticket, done);
    };
    when_paused(context, parts_, pid, [pid, answered](ProcessContext& own) {
      own.call(pid, atom("$owes_replies"), {kMoveStepTimeout}, answered);
    });
  }

  void stop(ProcessContext& context, const Ticket& ticket, const Term& pid) override {
    seal(context, pid, NativeSeal::with_state, [=, this](ProcessContext& own, const auto& state) {
      if (!state) return not_sealed(own, ticket, {}, state.error());
      halt_native(own, parts_.native, pid, timeout(), [=, this](ProcessContext& in) {
        if (sup_.local->id_of(pid)) sup_.local->moved_away(ticket.id, in.time().now);
        if (in.is_alive(pid)) parts_.advance(ticket.id, pid, InstanceTable::Phase::halted);
        parts_.report(in, ticket, {.state = *state});
      });
    });
  }

  void resume(ProcessContext& context, const Ticket&, const Term& pid) override {
    if (pid.is_pid()) resume_native(context, parts_.native, pid);
  }

 protected:
  Duration timeout() const { return parts_.settings.migrate_timeout(); }

  void seal(ProcessContext& context, const Term& pid, NativeSeal how,
            const NativeContinuation& then) {
    when_paused(context, parts_, pid, [=, this](ProcessContext& own) {
      seal_native(own, parts_.native, pid, how, timeout(), then);
    });
  }

  // The state goes by save_state() unless a function of the user has carried it. The result of that
  // function may cross the Resume of a handoff that has failed, or the child's restart. Nobody
  // would resume an instance that was sealed then.
  void end_transfer(ProcessContext& context, const Ticket& ticket, const Term& pid, NativeSeal how,
                    handoff::Done done) {
    if (!is_in_transfer(pid, ticket))
      return not_sealed(context, ticket, done, "the instance or its handoff has ended");
    seal(context, pid, how, [=, this](ProcessContext& own, const Result<Term>& state) mutable {
      if (!state) return not_sealed(own, ticket, done, state.error());
      if (how == NativeSeal::with_state) done.state = *state;
      parts_.report(own, ticket, done);
    });
  }

  bool is_in_transfer(const Term& pid, const Ticket& ticket) const {
    const InstanceTable::Entry* const entry = parts_.table.find(pid);
    return entry != nullptr && entry->transferred_by == ticket.number;
  }

  // An instance may stop itself once migrate has its state.
  void not_sealed(ProcessContext& context, const Ticket& ticket, const handoff::Done& done,
                  const std::string& why) {
    if (done.callback != Callback::none) parts_.report(context, ticket, done);
    else parts_.fail(context, ticket, "its state could not be taken: " + why);
  }

  void forward(ProcessContext& context, const Ticket& ticket, const handoff::Retire& retire,
               const ProcessWork& then) {
    const Term pid = retire.instance.pid;
    when_paused(context, parts_, pid, [=, this](ProcessContext& own) {
      forward_native(own, parts_.native, pid, retire.successor, then, erasing(pid));
    });
    parts_.advance(ticket.id, pid, InstanceTable::Phase::retired);
  }

  void if_idle(ProcessContext& context, const Ticket& ticket, const Term& pid,
               const ProcessWork& then) {
    const auto answered = [=, this](ProcessContext& own, const Result<Term>& is_idle) {
      // An instance that has been resumed meanwhile may have taken requests.
      if (sup_.local->is_handing_off(pid) && is_idle && is_idle->is_atom("true")) then(own);
      else stays_active(own, ticket, pid);
    };
    when_paused(context, parts_, pid, [=, this](ProcessContext& own) {
      is_native_idle(own, parts_.native, pid, timeout(), answered);
    });
  }

 private:
  void end_passivated(ProcessContext& context, const ChildSpec& spec, const Term& pid) override {
    parts_.advance(spec.id, pid, InstanceTable::Phase::retired);
    stop_native(context, parts_.native, pid, std::min(spec.shutdown_ms, kMostShutdownMs),
                erasing(pid), tuple(atom("shutdown"), atom("passivated")));
  }

  NativeStopContinuation erasing(const Term& pid) const {
    return [&table = parts_.table, pid](auto&, const auto&) { table.erase(table.find(pid)); };
  }
};

class ProxiedInstances final : public NativeInstances {
 public:
  ProxiedInstances(const SupParts& parts, InstanceKind& gate)
      : NativeInstances(parts), gate_(gate) {}

  void pause(ProcessContext& context, const Ticket& ticket, const handoff::Pause& pause) override {
    gate_.pause(context, ticket, pause);
  }

  void transfer(ProcessContext& context, const Ticket& ticket,
                const handoff::Transfer& transfer) override {
    const Term& pid = transfer.from.pid;
    if (parts_.table.unpause(pid)) resume_native(context, parts_.native, pid);
    expect_transfer(context, parts_.native, pid);
    gate_.transfer(context, ticket, transfer);
  }

  void transferred(ProcessContext& context, const Ticket& ticket,
                   const handoff::Done& done) override {
    const auto view = sup_.local->find(ticket.id);
    if (!view || !view->pid.is_pid()) return parts_.report(context, ticket, done);
    end_transfer(context, ticket, view->pid, NativeSeal{done.callback == Callback::none}, done);
  }

  void resume(ProcessContext& context, const Ticket& ticket, const Term& pid) override {
    NativeInstances::resume(context, ticket, pid);
    gate_.resume(context, ticket, pid);
  }

  void retire(ProcessContext& context, const Ticket& ticket,
              const handoff::Retire& retire) override {
    forward(context, ticket, retire, [=, this](auto& own) { gate_.retire(own, ticket, retire); });
  }

  // The gate is asked last, since it takes new requests.
  void passivate(ProcessContext& context, const Ticket& ticket, const Term& pid) override {
    if_idle(context, ticket, pid, [=, this](auto& own) { gate_.passivate(own, ticket, pid); });
  }

 private:
  InstanceKind& gate_;
};

// Tells whether the call failed because `module` does not define `function`.
bool is_undefined(const Term& error, const Term& module, const Term& function) {
  if (!error.is_tagged("exception", 3) || !error[1].is_atom("undef") || !error[2].is_list() ||
      error[2].elements().empty())
    return false;
  const Term& top = error[2].elements()[0];
  return top.is_tuple(4) && top[0] == module && top[1] == function;
}

class CNodeInstances final : public NativeInstances {
 public:
  CNodeInstances(const SupParts& parts, StateCarriers& carriers)
      : NativeInstances(parts), carriers_(carriers) {}

  void pause(ProcessContext& context, const Ticket& ticket, const handoff::Pause& pause) override {
    parts_.advance(ticket.id, pause.pid, InstanceTable::Phase::paused);
    pause_native(context, parts_.native, pause.pid, timeout(),
                 [this, ticket, pid = pause.pid](ProcessContext& own, const Result<Term>& access) {
                   if (!access) return parts_.fail(own, ticket, access.error());
                   paused(own, ticket, {.instance = {pid, *access, true}, .idle = true});
                 });
  }

  void transfer(ProcessContext& context, const Ticket& ticket,
                const handoff::Transfer& transfer) override {
    const PeerInfo* const peer = parts_.peers.find(transfer.to.pid.node());
    if (transfer.to.native && (peer == nullptr || !peer->is_beam()))
      return transfer_to_c_node(context, ticket, transfer.from.pid);
    unseal_native(context, parts_.native, transfer.from.pid);
    call_on_target(context, ticket, transfer);
  }

  void retire(ProcessContext& context, const Ticket& ticket,
              const handoff::Retire& retire) override {
    forward(context, ticket, retire, [=, this](auto& own) { parts_.report(own, ticket, {}); });
  }

  void passivate(ProcessContext& context, const Ticket& ticket, const Term& pid) override {
    if_idle(context, ticket, pid, [=, this](auto& own) { passivated(own, ticket, pid); });
  }

 private:
  void transfer_to_c_node(ProcessContext& context, const Ticket& ticket, const Term& pid) {
    seal(context, pid, NativeSeal::with_state, [=, this](ProcessContext& own, const auto& state) {
      if (!state) return not_sealed(own, ticket, {}, state.error());
      const auto view = sup_.local->find(ticket.id);
      if (!state->is_nil() || !view || view->spec.is_on_demand() ||
          sup_.saved->has_state(ticket.id))
        return parts_.report(own, ticket, {.state = *state});

      // A migrate function shows that the child has a state that should move with it.
      carriers_.find_migrate(own, view->spec, true, [=, this](auto& in, std::optional<bool> has) {
        parts_.report(in, ticket, {.leaves_state = has == true});
      });
    });
  }

  void call_on_target(ProcessContext& context, const Ticket& ticket, handoff::Transfer transfer) {
    // During a deploy, the target's code may have other names for the modules.
    const Term node = transfer.to.pid.node();
    const auto theirs = sup_.beams->of(node);
    const Term module = theirs ? theirs->module : sup_.module;
    if (!module.is_atom()) return after_callback(context, ticket, transfer, Callback::none);
    const SharedSpec defined = theirs ? theirs->children.find(ticket.id) : SharedSpec();
    const TransferCall call = transfer_call(transfer, defined ? to_tuple(*defined) : transfer.spec);
    const Term function = atom(transfer.callback == Callback::conflict ? "conflict" : "migrate");

    const auto answered = [=, this](ProcessContext& own, const CallResult& answer) mutable {
      const Term& result = answer.value;
      // A supervisor's own function may have passed the work on, and say to what.
      if (answer.ok)
        return after_callback(own, ticket, transfer,
                              result.is_tagged("$supervisorring_ran", 2) ? callback_named(result[1])
                                                                         : transfer.callback);
      if (!is_undefined(result, module, function))
        return parts_.fail(own, ticket,
                           to_text(module) + ":" + to_text(function) + "/3 on " + to_text(node) +
                               ": " + to_text(result, 200));
      if (transfer.callback != Callback::conflict || call.settles_merge)
        return after_callback(own, ticket, transfer, Callback::none);
      transfer.callback = Callback::migrate;
      call_on_target(own, ticket, transfer);
    };
    std::vector<Term> arguments(call.arguments.elements().begin(), call.arguments.elements().end());
    if (call.settles_merge) arguments.insert(arguments.begin(), module);
    context.erpc(node, call.settles_merge ? atom("supervisorring_transfer") : module, call.function,
                 std::move(arguments), timeout(), answered);
  }

  void after_callback(ProcessContext& context, const Ticket& ticket,
                      const handoff::Transfer& transfer, Callback ran) {
    const Term pid = transfer.from.pid;
    const bool carries_state = ran == Callback::none && transfer.to.native;
    if (ran != Callback::none || carries_state || sup_.flags.on_demand ||
        sup_.saved->has_state(ticket.id) || !is_in_transfer(pid, ticket))
      return end_transfer(context, ticket, pid, NativeSeal{carries_state}, {.callback = ran});

    // A BEAM process cannot load the result of save_state(), and no checkpoint takes its place. The
    // commit then carries an empty state, so that the loss is reported.
    seal(context, pid, NativeSeal::with_state, [=, this](ProcessContext& own, const auto& state) {
      const bool is_lost = !(state && state->is_nil()) && !sup_.saved->has_state(ticket.id);
      const handoff::Done done{.state = is_lost ? tuple(Term()) : Term()};
      // A state that is too large to be taken must not prevent this handoff.
      if (state) parts_.report(own, ticket, done);
      else end_transfer(own, ticket, pid, NativeSeal::bare, done);
    });
  }

  StateCarriers& carriers_;
};

}  // namespace

std::unique_ptr<InstanceKind> beam_instances(const SupParts& parts) {
  return std::make_unique<BeamInstances>(parts);
}

std::unique_ptr<InstanceKind> native_instances(const SupParts& parts, InstanceKind& beam,
                                               StateCarriers& carriers) {
  if (parts.is_beside_beam()) return std::make_unique<ProxiedInstances>(parts, beam);
  return std::make_unique<CNodeInstances>(parts, carriers);
}

}  // namespace supervisorring
