#include "supervision/supervisor/local_starts.h"

#include <algorithm>

#include "supervision/supervisor/listeners.h"
#include "worker/server/server_protocol.h"
#include "worker/server/server_record.h"

namespace supervisorring {

// ---- admission -------------------------------------------------------------------------------

void LocalStarts::start(ProcessContext& context, const SupStart& start,
                        std::unique_ptr<Candidacy> candidacy) {
  table_.add_start(start.token, start.spec->id, std::move(candidacy));
  admit(context, start);
}

void LocalStarts::admit(ProcessContext& context, const SupStart& start) {
  const Entry* const entry = table_.find(start.token, Phase::unadmitted);
  if (entry == nullptr) return;
  const ChildKey child = parts_.key_of(entry->id());
  // A candidate gets the claim of its predecessor.
  if (entry->role() == Role::candidate || parts_.store.may_start(child) ||
      (parts_.faults.quarantine(child) && !editor_.awaits_start(child.id)))
    return launch(context, start);

  const auto admitted = [this, start](ProcessContext& own, const StoreResult& result) {
    if (table_.find(start.token, Phase::unadmitted) == nullptr) return;
    if (result) launch(own, start);
    else fail(own, start.token, result.reason());
  };
  parts_.store.admit(context, child, Listed{start.spec->in_list},
                     answer_in_caller(context, admitted));
}

void LocalStarts::launch(ProcessContext& context, const SupStart& start) {
  Entry& entry = *table_.find(start.token);
  const ChildKey child = parts_.key_of(entry.id());
  const bool is_holder = entry.role() == Role::holder;
  if (is_holder && editor_.awaits_start(child.id)) return edit_messages(context, start);
  // The store's admission may have run out when the worker process is up.
  if (RemoteWorkers* const remote = parts_.native.remote();
      remote != nullptr &&
      remote->delays_start(context, *start.spec, [=, this](auto& own) { admit(own, start); }))
    return;
  if (const auto bar = parts_.faults.bars_start(child)) return fail(context, start.token, *bar);

  if (is_holder) parts_.store.begin(child, Role::holder);
  if (parts_.host.start(start, entry.role())) return table_.advance(entry, Phase::in_init);

  modules_.ask_about(context, *start.spec);
  auto worker = parts_.workers.resolve(start.spec->start);
  if (worker) start_native(context, start, entry, std::move(*worker));
  else if (is_holder) refuse(context, start, worker.error());
  else fail(context, start.token, binary(worker.error()));
}

// The start ends without an instance, and whoever has asked for it tries again.
void LocalStarts::edit_messages(ProcessContext& context, const SupStart& start) {
  const Term& id = start.spec->id;
  const StartToken token = start.token;
  const auto is_starting = [this, token] { return table_.find(token) != nullptr; };
  editor_.write(context, id, is_starting, [=, this](ProcessContext& own) {
    if (!is_starting()) return;
    parts_.end_holding(id);
    fail(own, token, atom("killed"));
  });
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

void LocalStarts::start_native(ProcessContext& context, const SupStart& start, Entry& entry,
                               Worker worker) {
  const Candidacy* const candidate = entry.candidacy();
  // An instance that was stopped first has to stay, since it holds messages and the pieces of a
  // large state. So it only gives up its name.
  const Entry* const halted =
      candidate != nullptr && worker.name.is_atom() ? table_.halted(entry.id()) : nullptr;
  entry.is_native = true;
  entry.restores = candidate == nullptr && restores(start);
  entry.unstarted = std::make_unique<NativeStart>(
      NativeStart{.worker = std::move(worker),
                  .parent = context.self(),
                  .held = NativeHeld{candidate != nullptr || entry.restores},
                  .child = {sup_.name, entry.id()},
                  .is_first = is_first_start(start),
                  .is_candidate = candidate != nullptr,
                  .may_run_early = candidate != nullptr && !candidate->awaits_state,
                  .server = server_options(start.spec->start)});
  table_.advance(entry, Phase::awaiting_predecessor);

  const auto go_on = [this, start](ProcessContext& own, auto&&...) {
    Entry* const still = table_.find(start.token, Phase::awaiting_predecessor);
    if (still == nullptr) return;
    table_.advance(*still, Phase::awaiting_proxy);
    if (!parts_.host.start_proxy(own, start, *still->unstarted)) begin_init(own, *still);
  };
  if (halted == nullptr) when_released(context, parts_.native, start.replaces, go_on);
  else free_native_name(context, parts_.native, halted->pid(), kMoveStepTimeout, go_on);
}

// A child that a legacy member has started here gets its state by migrate/3. One that has run here
// is started again by restart_child. A start_child may also overtake a failover.
bool LocalStarts::restores(const SupStart& start) const {
  const Term& id = start.spec->id;
  const bool exists = parts_.views.view() && sup_.manager && sup_.manager->names().spec_of(id);
  const bool may_have_run =
      !parts_.calls.is<asked_by::Process>(start.call) || start.replaces.is_pid() || exists;
  return (may_have_run && parts_.store.may_have(parts_.key_of(id))) ||
         (start.spec->is_on_demand() && takeovers_.wants_example());
}

// A dynamic child that the manager starts has run before, since start_child has succeeded for it.
bool LocalStarts::is_first_start(const SupStart& start) const {
  const Term& id = start.spec->id;
  if (start.call == 0 || start.replaces.is_pid()) return false;
  if (start.spec->is_on_demand()) return !sup_.saved->has_state(id);
  if (!parts_.calls.is<asked_by::Manager>(start.call)) return true;
  return sup_.is_static(id) && !sup_.manager->children().has_failed_over(id) &&
         !sup_.saved->has_state(id);
}

void LocalStarts::begin_init(ProcessContext& context, Entry& entry, const Term& proxy) {
  const StartToken token = entry.token();
  NativeStart native = std::move(*std::exchange(entry.unstarted, nullptr));
  native.proxy = proxy;
  table_.advance(entry, Phase::in_init);

  const SupervisedChild child = native.child;
  Term& name = native.worker.name;
  const Term via = name.is_tagged("via", 3) ? std::exchange(name, Term()) : Term();
  if (!via.is_nil() && via[2] != tuple(child.supervisor, child.id))
    return fail(context, token, tuple(atom("name_is_not_child_id"), via[2]));

  const auto answered = [this, token](ProcessContext& own, const NativeStartResult& result) {
    init_done(own, token, result);
  };
  const Term pid =
      supervisorring::start_native(context, parts_.native, std::move(native), answered);
  // Without a pid the start has failed already, and its entry is gone.
  if (!pid.is_pid()) return;
  table_.set_pid(entry, pid);
  if (is_listened_to(via))
    announce_instance(context, parts_.settings.host->kind(), parts_.peers, child, pid);
}

void LocalStarts::init_done(ProcessContext& context, StartToken token,
                            const NativeStartResult& result) {
  const auto* const started = std::get_if<NativeStarted>(&result);
  Entry* const entry = table_.find(token, Phase::in_init);
  if (entry == nullptr) {
    if (started != nullptr) kill_native(context, parts_.native, started->pid);
    return;
  }

  if (const auto* const failed = std::get_if<NativeStartFailed>(&result))
    return fail(context, token, failed->reason);
  if (started == nullptr) return succeed(context, token, atom("undefined"));
  if (Candidacy* const candidate = entry->candidacy())
    candidate->has_suspended_setup = started->awaits_state;
  if (!entry->restores) return succeed(context, token, started->pid);
  table_.advance(*entry, Phase::loading);
  load(context, *entry);
}

void LocalStarts::restore(ProcessContext& context, const Term& id, Role role,
                          const Restored& then) {
  const auto restored = [=, this](ProcessContext& own, const StoreResult& result) {
    if (!result) return then(own, result.reason());
    if (!result.value().is_tuple(2)) {
      if (!sup_.is_unlisted(id)) return then(own, Release{});
      return takeovers_.find_example(own, [then](ProcessContext& in, const Term& example) {
        then(in, Release{.example = example});
      });
    }
    const Result<Term> state = decode_state(result.value()[0].bytes());
    if (!state) return then(own, binary(state.error()));
    const auto record = ServerRecord::from(*state);
    takeovers_.mark(own, record ? record->term(result.value()[1]) : *state,
                    [then](ProcessContext& in, const Term& found) { then(in, Release{found}); });
  };

  const ChildKey child = parts_.key_of(id);
  if (!parts_.store.may_have(child)) return restored(context, StoreResult::ok(Term()));
  parts_.store.look(context, child, role,
                    [=, &store = parts_.store, answer = answer_in_caller(context, restored)](
                        ProcessContext& in, const StoreResult& found) {
                      if (found && found.value().is_atom("true"))
                        store.restore(in, child, role, Term(), answer);
                      else answer(in, found);
                    });
}

void LocalStarts::load(ProcessContext& context, const Entry& entry) {
  const StartToken token = entry.token();
  const Term& pid = entry.pid();
  // The next attempt needs the instance's registered name.
  const auto give_up = [this, token, pid](ProcessContext& own, const Term& why) {
    stop_native(own, parts_.native, pid, NativeKill{},
                [this, token, why](ProcessContext& in, const Term&) { fail(in, token, why); });
  };

  const auto restored = [=, this](ProcessContext& own, const OrReason<Release>& found) {
    const auto* const release = std::get_if<Release>(&found);
    if (release == nullptr) return give_up(own, std::get<Term>(found));

    const bool is_check = !release->example.is_nil();
    const auto loaded = [=, this](ProcessContext& in, const CallResult& result) {
      if (is_check && result.ok) takeovers_.note_fitting_example();
      if (result.ok) succeed(in, token, pid);
      else if (sup_.flags.on_demand) give_up(in, result.value);
      else give_up(in, binary("the new instance ended: " + to_text(result.value, 500)));
    };
    load_native(own, parts_.native, pid, *release, kForever, loaded);
  };
  restore(context, Term(entry.id()), Role::holder, restored);
}

// ---- the end of a start ----------------------------------------------------------------------

// An init that has not returned by then is left behind, as a callback is that does not return.
void LocalStarts::abandon(ProcessContext& context, const SupAbandon& abandoned) {
  const StartToken token = abandoned.token;
  if (table_.find(token, Phase::unadmitted) != nullptr) return fail(context, token, atom("killed"));
  if (table_.find(token, Phase::awaiting_predecessor) != nullptr)
    return fail(context, token, atom("abandoned"));

  if (const Entry* const entry = table_.find(token); entry != nullptr && entry->pid().is_pid()) {
    const ChildSpec& spec = *abandoned.spec;
    const NativeShutdown how = spec.shutdown == ShutdownKind::brutal_kill
                                   ? NativeShutdown(NativeKill{})
                               : spec.shutdown == ShutdownKind::infinity
                                   ? kForever
                                   : NativeShutdown(std::min(spec.shutdown_ms, kMostShutdownMs));
    // After its init, the start may be waiting for a store that does not answer.
    stop_native(context, parts_.native, entry->pid(), how,
                [this, token](ProcessContext& own, const Term& reason) {
                  if (table_.find(token, Phase::loading) != nullptr) fail(own, token, reason);
                });
  }
  parts_.host.end_start(abandoned.spec->id, token);
}

void LocalStarts::succeed(ProcessContext& context, StartToken token, const Term& pid,
                          const std::optional<Term>& info) {
  Entry* const entry = table_.find(token);
  if (entry == nullptr || entry->role() == Role::holder) {
    table_.erase(entry);
    return sup_.local->started(token, pid, context.time().now, info);
  }

  if (!pid.is_pid()) return fail(context, token, atom("ignore"));
  table_.set_pid(*entry, pid);
  table_.advance(*entry, Phase::offered);
  std::exchange(entry->candidacy()->on_start, nullptr)(context, std::nullopt);
}

void LocalStarts::fail(ProcessContext& context, StartToken token, const Term& reason) {
  const Entry* const entry = table_.find(token);
  const auto on_start =
      entry != nullptr && entry->candidacy() != nullptr ? entry->candidacy()->on_start : nullptr;
  table_.erase(entry);
  if (on_start) on_start(context, reason);
  else sup_.local->start_failed(token, reason, context.time().now);
}

}  // namespace supervisorring
