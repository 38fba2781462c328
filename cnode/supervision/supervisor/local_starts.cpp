#include "supervision/supervisor/local_starts.h"

#include <algorithm>

#include "cluster/member/shared_terms.h"
#include "otp/supervisor/lost_child.h"
#include "supervision/servers/message_editor.h"
#include "supervision/supervisor/listeners.h"
#include "supervision/supervisor/local_sup.h"
#include "worker/server/server_protocol.h"
#include "worker/server/server_record.h"

namespace supervisorring {

// ---- admission -------------------------------------------------------------------------------

void LocalStarts::start(ProcessContext& context, const SupStart& start) {
  const ChildKey child{sup_.name, start.spec->id};
  if (parts_.store.may_start(child) ||
      (parts_.faults.quarantine(child) && !local_.editor().awaits_start(child.id)))
    return start_admitted(context, start);

  starts_.try_emplace(start.token);
  const auto admitted = [this, start, self = context.self()](ProcessContext& in,
                                                             const StoreResult& result) {
    in.run_in(self, [this, start, result](ProcessContext& own) {
      if (!end_wait(start.token)) return;
      if (result) start_admitted(own, start);
      else fail(own, start.token, result.reason());
      local_.perform(own);
    });
  };
  parts_.store.admit(context, child, Listed{start.spec->in_list}, admitted);
}

bool LocalStarts::is_in(Phase phase, StartToken token) const {
  const auto start = starts_.find(token);
  return start != starts_.end() && start->second.phase == phase;
}

bool LocalStarts::end_wait(StartToken token) {
  return is_in(Phase::unadmitted, token) && starts_.erase(token) > 0;
}

void LocalStarts::start_admitted(ProcessContext& context, const SupStart& start) {
  const ChildKey child{sup_.name, start.spec->id};
  if (local_.editor().awaits_start(child.id)) return edit_messages(context, start);
  if (awaits_worker_process(context, start)) return;
  if (const auto quarantine = parts_.faults.quarantine(child))
    return fail(context, start.token, *quarantine);

  parts_.store.begin(child, Role::holder);
  if (local_.host().start(context, start, Role::holder)) return;

  local_.fallback_starts().ask_about(context, *start.spec);
  auto worker = parts_.workers.resolve(start.spec->start);
  if (worker) start_native(context, start, std::move(*worker));
  else refuse(context, start, worker.error());
}

// The start ends without an instance, and whoever has asked for it tries again.
void LocalStarts::edit_messages(ProcessContext& context, const SupStart& start) {
  const StartToken token = start.token;
  starts_.try_emplace(token);
  local_.editor().write(
      context, start.spec->id, [this, token] { return is_in(Phase::unadmitted, token); },
      [this, token, id = start.spec->id](ProcessContext& own) {
        if (!end_wait(token)) return;
        local_.forget_holding(id);
        fail(own, token, atom("killed"));
        local_.perform(own);
      });
}

bool LocalStarts::awaits_worker_process(ProcessContext& context, const SupStart& start) {
  RemoteWorkers* const remote = parts_.native.remote();
  if (remote == nullptr) return false;

  // The store's admission may have run out by then.
  const auto retry = [this, start](ProcessContext& own) {
    if (!end_wait(start.token)) return;
    this->start(own, start);
    local_.perform(own);
  };
  if (!remote->delays_start(context, *start.spec, retry)) return false;
  starts_.try_emplace(start.token);
  return true;
}

// ---- C++ children ----------------------------------------------------------------------------

void LocalStarts::refuse(ProcessContext& context, const SupStart& start, const std::string& why) {
  context.log(LogLevel::error,
              "child " + to_text(start.spec->id, 200) + " of " + to_text(sup_.name) + ": " + why);

  const auto [module, function] = start_target(*start.spec);
  const bool has_class = parts_.workers.has(module.atom_name()) &&
                         (function.is_atom("start_link") || function.is_atom("start"));
  fail(context, start.token,
       has_class ? tuple(atom("bad_start"), binary(why))
                 : tuple(atom("no_cpp_class"), module, context.node_name()));
}

void LocalStarts::start_native(ProcessContext& context, const SupStart& start, Worker worker) {
  const ChildKey child{sup_.name, start.spec->id};
  // One that a legacy member has started here gets its state by migrate/3. One that has run here
  // is started again by restart_child. A start_child may also overtake a failover.
  const bool exists =
      parts_.views.view() && sup_.manager && sup_.manager->names().spec_of(child.id);
  const bool may_have_run =
      !local_.calls().is<asked_by::Process>(start.call) || start.replaces.is_pid() || exists;
  const bool restores = (may_have_run && parts_.store.may_have(child)) ||
                        (start.spec->is_on_demand() && local_.fallback_starts().wants_example());

  NativeStart native{std::move(worker), context.self()};
  native.child = {child.supervisor, child.id};
  native.is_first = is_first_start(start);
  native.server = server_options(start.spec->start);
  if (restores) native.held = NativeHeld::yes;

  const bool waits = parts_.native.stuck(start.replaces);
  starts_.emplace(start.token,
                  Start{waits ? Phase::awaiting_code : Phase::in_init, child.id, restores});
  if (!waits) return local_.host().start_native(context, start, std::move(native), Role::holder);
  when_released(context, parts_.native, start.replaces, [this, start, native](ProcessContext& own) {
    if (!is_in(Phase::awaiting_code, start.token)) return;
    starts_.at(start.token).phase = Phase::in_init;
    local_.host().start_native(own, start, native, Role::holder);
  });
}

// A dynamic child that the manager starts has run before, since start_child has succeeded for it.
bool LocalStarts::is_first_start(const SupStart& start) const {
  const Term& id = start.spec->id;
  if (start.call == 0 || start.replaces.is_pid()) return false;
  if (start.spec->is_on_demand()) return !sup_.saved->has_state(id);
  if (!local_.calls().is<asked_by::Manager>(start.call)) return true;
  return sup_.is_static(id) && !sup_.manager->children().has_failed_over(id) &&
         !sup_.saved->has_state(id);
}

void LocalStarts::start_here(ProcessContext& context, StartToken token, NativeStart native) {
  const auto answered = [this, token](ProcessContext& own, const NativeStartResult& result) {
    start_answered(own, token, result);
    local_.perform(own);
  };
  const SupervisedChild child = native.child;
  Term& name = native.worker.name;
  const Term via = name.is_tagged("via", 3) ? std::exchange(name, Term()) : Term();
  if (!via.is_nil() && via[2] != tuple(child.supervisor, child.id))
    return answered(context, NativeStartFailed{tuple(atom("name_is_not_child_id"), via[2])});

  const Term pid =
      supervisorring::start_native(context, parts_.native, std::move(native), answered);
  if (!pid.is_pid()) return;
  if (is_listened_to(via))
    announce_instance(context, parts_.settings.host->kind(), parts_.peers, child, pid);
  local_.instances().begun(token, pid);

  if (!is_in(Phase::in_init, token)) return;
  starts_.at(token).pid = pid;
  tokens_.emplace(pid, token);
}

void LocalStarts::start_answered(ProcessContext& context, StartToken token,
                                 const NativeStartResult& result) {
  const auto* const started = std::get_if<NativeStarted>(&result);
  const auto* const failed = std::get_if<NativeStartFailed>(&result);

  // It is a candidate, or nobody wants it any more.
  if (!is_in(Phase::in_init, token)) {
    const Result<Term> pid = started ? Result<Term>(started->pid)
                                     : Error{failed ? to_text(failed->reason, 200) : "ignore"};
    if (started && started->awaits_state) local_.instances().note_suspended_setup(token);
    if (!local_.instances().started(context, token, pid) && started)
      stop_native(context, parts_.native, started->pid, NativeKill{}, [](auto&, const auto&) {});
    return;
  }

  Start& start = starts_.at(token);
  if (failed) return fail(context, token, failed->reason);
  if (!started) return succeed(context, token, atom("undefined"));
  if (!start.restores) return succeed(context, token, started->pid);
  start.phase = Phase::loading;
  load(context, token, Term(start.id), started->pid);
}

void LocalStarts::restore(ProcessContext& context, const Term& id, Role role, Restored then) {
  if (!parts_.store.may_have({sup_.name, id})) return restore_nothing(context, id, then);
  const Store::Answer restored = [this, id, self = context.self(), then = std::move(then)](
                                     ProcessContext& in, const StoreResult& result) {
    in.run_in(self, [this, id, then, result](ProcessContext& own) {
      if (!result)
        return then(own, Error{result.reason().as_text().value_or(to_text(result.reason(), 200))});
      if (!result.value().is_tuple(2)) return restore_nothing(own, id, then);
      const Result<Term> state = decode_state(result.value()[0].bytes());
      if (!state) return then(own, Error{state.error()});
      const auto record = ServerRecord::from(*state);
      local_.fallback_starts().mark_takeover(
          own, record ? record->term(result.value()[1]) : *state,
          [then](ProcessContext& last, const Term& found) { then(last, Release{found}); });
    });
  };
  const ChildKey child{sup_.name, id};
  parts_.store.look(context, child, role,
                    [=, &store = parts_.store](ProcessContext& in, const StoreResult& found) {
                      if (found && found.value().is_atom("true"))
                        store.restore(in, child, role, Term(), restored);
                      else restored(in, found);
                    });
}

void LocalStarts::restore_nothing(ProcessContext& context, const Term& id, const Restored& then) {
  if (!sup_.is_unlisted(id)) return then(context, Release{});
  local_.fallback_starts().find_example(context, [then](ProcessContext& own, const Term& example) {
    then(own, Release{.example = example});
  });
}

void LocalStarts::load(ProcessContext& context, StartToken token, const Term& id, const Term& pid) {
  // The next attempt needs the instance's registered name.
  const auto give_up = [this, token, pid](ProcessContext& own, const Term& why) {
    stop_native(own, parts_.native, pid, NativeKill{},
                [this, token, why](ProcessContext& in, const Term&) {
                  fail(in, token, why);
                  local_.perform(in);
                });
  };
  const auto loaded = [this, token, pid, give_up](ProcessContext& own, const CallResult& result) {
    if (!result.ok)
      return give_up(own, sup_.flags.on_demand
                              ? result.value
                              : binary("the new instance ended: " + to_text(result.value, 500)));
    succeed(own, token, pid);
    local_.perform(own);
  };

  restore(context, id, Role::holder, [=, this](ProcessContext& own, const Result<Release>& found) {
    if (!found) return give_up(own, binary(found.error()));

    const bool is_check = !found->example.is_nil();
    load_native(own, parts_.native, pid, *found, kForever,
                [=, this](ProcessContext& in, const CallResult& result) {
                  if (is_check && result.ok) local_.fallback_starts().note_fitting_example();
                  loaded(in, result);
                });
  });
}

// ---- the end of a start ----------------------------------------------------------------------

// An init that has not returned by then is left behind, as a callback is that does not return.
void LocalStarts::abandon(ProcessContext& context, const SupAbandon& abandoned) {
  const StartToken token = abandoned.token;
  if (is_in(Phase::unadmitted, token)) return fail(context, token, atom("killed"));
  if (is_in(Phase::awaiting_code, token)) return fail(context, token, atom("abandoned"));

  if (const auto start = starts_.find(token);
      start != starts_.end() && start->second.pid.is_pid()) {
    const ChildSpec& spec = *abandoned.spec;
    const NativeShutdown how = spec.shutdown == ShutdownKind::brutal_kill
                                   ? NativeShutdown(NativeKill{})
                               : spec.shutdown == ShutdownKind::infinity
                                   ? kForever
                                   : NativeShutdown(std::min(spec.shutdown_ms, kMostShutdownMs));
    // After its init, the start may be waiting for a store that does not answer.
    stop_native(context, parts_.native, start->second.pid, how,
                [this, token](ProcessContext& own, const Term& reason) {
                  if (!is_in(Phase::loading, token)) return;
                  fail(own, token, reason);
                  local_.perform(own);
                });
  }
  local_.host().end_start(token);
}

// The next step of the start would see only `noproc`, which is a failure that counts.
bool LocalStarts::exited(ProcessContext& context, const Term& pid, const Term& reason) {
  const auto token = tokens_.find(pid);
  if (token == tokens_.end() || !lost::is_loss(reason)) return false;
  fail(context, token->second, reason);
  return true;
}

std::optional<Term> LocalStarts::id_of(const Term& pid) const {
  const auto token = tokens_.find(pid);
  return token == tokens_.end() ? std::nullopt : std::optional(starts_.at(token->second).id);
}

void LocalStarts::succeed(ProcessContext& context, StartToken token, const Term& pid) {
  erase(token);
  sup_.local->started(token, pid, context.time().now);
}

void LocalStarts::fail(ProcessContext& context, StartToken token, const Term& reason) {
  erase(token);
  sup_.local->start_failed(token, reason, context.time().now);
}

void LocalStarts::erase(StartToken token) {
  if (const auto start = starts_.extract(token)) tokens_.erase(start.mapped().pid);
}

}  // namespace supervisorring
