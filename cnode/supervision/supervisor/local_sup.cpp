#include "supervision/supervisor/local_sup.h"

#include <algorithm>

#include "cluster/gossip/evidence.h"
#include "cluster/gossip/partition.h"
#include "cluster/member/shared_terms.h"
#include "otp/supervisor/lost_child.h"
#include "otp/supervisor/start_attempt.h"
#include "otp/term/failure_summary.h"
#include "otp/term/reason_text.h"
#include "otp/util/overloaded.h"
#include "supervision/servers/activator.h"
#include "supervision/servers/message_editor.h"
#include "supervision/supervisor/change_request.h"
#include "supervision/supervisor/failing_children.h"
#include "supervision/supervisor/listeners.h"
#include "supervision/supervisor/slow_starts.h"
#include "supervision/supervisor/spec_writer.h"
#include "supervision/timers/dispatcher.h"
#include "worker/server/server_protocol.h"
#include "worker/server/server_record.h"

namespace supervisorring {

namespace {

const Term kSupervisorTimeout = atom("$supervisor_timeout");

// supervisor:which_child/2 of OTP 28.
Term which_child_of(const Term& children, const Term& id) {
  for (const Term& child : children.elements())
    if (child[0] == id) return ok_answer(child);
  return error_answer(atom("not_found"));
}

Term minority_refusal(const RingView& ring) {
  return error_answer(minority_term(ring.nodes(), ring.up()));
}

}  // namespace

LocalSup::LocalSup(const Parts& parts, std::shared_ptr<SupervisorState> sup, Term parent)
    : parts_(parts), sup_(std::move(sup)), parent_(std::move(parent)) {}

LocalSup::~LocalSup() = default;

void LocalSup::started(ProcessContext& context) {
  sup_->local = std::make_unique<Supervisor>(sup_->name, sup_->flags);
  sup_->local->limit_starts(parts_.settings.max_starts());
  // This process ends the supervisor, so it outlives the function.
  sup_->local->set_backs_off([this](const Term& id, Instant now) {
    const auto view = sup_->local->find(id);
    return parts_.faults.backs_off(*sup_, id, now) ||
           (view && fallback_starts_.has_fallback(view->spec));
  });
  sup_->local_process = this;
  sup_->local_end = SupEndCause::stopped;
  sup_->local_box.open(context.self());
  sup_->manager_is_starting = !sup_->manager_box.is_open();
  host_ = parts_.factory.children_of(*this, parts_.workers, sup_);
  instances_ =
      std::make_unique<Instances>(*this, *host_, *sup_, parts_.settings, parts_.peers, parts_.store,
                                  parts_.faults, parts_.dropped, parts_.workers, parts_.native);
  const Activator::Parts parts{parts_.ring,          parts_.settings, parts_.views,
                               parts_.resolver,      parts_.store,    parts_.dispatcher,
                               parts_.process_budget};
  activator_ = std::make_unique<Activator>(parts, *this, *host_, *sup_);
  editor_ = std::make_unique<MessageEditor>(*this, *sup_, parts_.store, parts_.dispatcher);
  host_->started(context);
}

void LocalSup::ended(ProcessContext& context, const Term&) {
  sup_->local_box.close();
  sup_->local_process = nullptr;
  if (sup_->manager) sup_->manager->attach(nullptr, context.time().now);
  sup_->local.reset();
  parts_.store.follow(context, sup_->name, 0);
}

void LocalSup::handle_message(ProcessContext& context, const Term& message) {
  if (sup_->local_box.handle(context, message)) {
  } else if (message.is_tagged("$gen_call", 3)) {
    accept(context, {SupRequest::parse(message[2]), asked_by::Process{message[1]}});
  } else if (message.is_tagged("EXIT", 3)) {
    handle_exit(context, message[1], message[2]);
  } else if (host_->handle_message(context, message)) {
  } else if (sup_->flags.on_demand && activator_->handle_message(context, message)) {
  } else if (editor_->handle_message(context, message)) {
  } else if (handle_slow_start(context, *sup_, parts_.spec_writer, message)) {
  } else if (message == kSupervisorTimeout) {
    const Instant now = context.time().now;
    const Duration late = now - std::exchange(timer_at_, std::nullopt).value_or(now);
    if (late > kLateTick) sup_->local->was_paused(late);
    sup_->local->timeout(now);
  } else if (!message.is_tagged("$gen_cast", 2)) {
    context.log(LogLevel::warning, to_text(sup_->name) + " received an unexpected message: " +
                                       redacted_text(message, 200));
  }
  perform(context);
}

void LocalSup::handle_exit(ProcessContext& context, const Term& pid, const Term& reason) {
  const Instant now = context.time().now;
  if (pid == parent_) return sup_->local->stop(reason, now);
  if (!stopping_.contains(pid)) exited(context, pid, reason);
}

void LocalSup::exited(ProcessContext& context, const Term& pid, const Term& reason) {
  if (instances_->exited(context, pid, reason)) return;
  // The next step of its start would see only `noproc`, which is a failure that counts.
  if (starting_ids_.contains(pid) && lost::is_loss(reason)) {
    const auto start = std::ranges::find(in_init_, pid, &decltype(in_init_)::value_type::second);
    return native_started(context, start->first, Term(), reason);
  }
  if (sup_->local->id_of(pid)) parts_.ambiguous_exits.note(pid, reason);
  if (const auto id = sup_->flags.on_demand ? sup_->local->id_of(pid) : std::nullopt)
    activator_->server_exited(*id, reason);
  sup_->local->exited(pid, reason, context.time().now);
}

void LocalSup::execute(ProcessContext& context, const std::vector<handoff::Command>& commands) {
  for (const handoff::Command& command : commands) instances_->execute(context, command);
  perform(context);
}

std::optional<std::pair<Term, Role>> LocalSup::identify(const Term& pid) const {
  if (auto id = sup_->local->id_of(pid)) return std::pair(*std::move(id), Role::holder);
  if (auto id = instances_->candidate_of(pid)) return std::pair(*std::move(id), Role::candidate);
  const auto starting = starting_ids_.find(pid);
  if (starting == starting_ids_.end()) return std::nullopt;
  return std::pair(starting->second, Role::holder);
}

void LocalSup::start_children(ProcessContext& context, const std::vector<MgrStart>& starts) {
  const Instant now = context.time().now;
  for (const MgrStart& start : starts) {
    if (delegate(context, start)) continue;
    const CallId id = calls_.open(asked_by::Manager{start.spec->id});
    if (start.is_there) sup_->local->call(id, tuple(atom("restart_child"), start.spec->id), now);
    // The supervisor itself checks whether it takes significant children.
    else if (start.spec->significant)
      sup_->local->call(id, tuple(atom("start_child"), to_wire(*start.spec)), now);
    else sup_->local->start_child(id, start.spec, now);
  }
  perform(context);
}

void LocalSup::start_server(ProcessContext& context, const SharedSpec& spec, Started then) {
  const CallId id = calls_.open(asked_by::Activator{std::move(then)});
  if (is_in_minority()) return close_call(context, {id, minority_refusal(parts_.ring)});
  sup_->local->start_child(id, spec, context.time().now);
  perform(context);
}

void LocalSup::passivate(ProcessContext& context, const Term& id, const Term& pid) {
  activator_->passivate(context, id, pid);
}

void LocalSup::delete_entry(ProcessContext& context, const Term& id) {
  sup_->local->call(calls_.unawaited(), tuple(atom("delete_child"), id), context.time().now);
}

void LocalSup::tell_starts_done(ProcessContext& context) {
  to_manager(context, [done = std::exchange(starts_done_, {})](ChildManager& manager, Instant now) {
    for (const StartDone& each : done) manager.start_done(each.id, each.result, now);
  });
}

// ---- effects --------------------------------------------------------------------------------

void LocalSup::perform(ProcessContext& context) {
  for (auto effects = sup_->local->take_effects(); !effects.empty();
       effects = sup_->local->take_effects()) {
    for (const SupEffect& effect : effects) {
      std::visit(Overloaded{[&](const SupStart& e) { start(context, e); },
                            [&](const SupAbandon& e) { end_start(context, e); },
                            [&](const SupExitChild& e) { exit_child(context, e); },
                            [&](const SupEndedForGood& e) { forget(context, e.id); },
                            [&](const SupFailing& e) { tell_of_failure(context, e); },
                            [&](const SupReply& e) { close_call(context, e); },
                            [&](const SupReport& e) {
                              const bool is_error = e.level == SupReport::Level::error;
                              context.log(is_error ? LogLevel::error : LogLevel::notice, e.text);
                            },
                            [&](const SupEnd& e) {
                              sup_->local_end = e.cause;
                              context.exit(e.reason);
                            }},
                 effect);
    }
  }
  host_->changed(context);
  if (!starts_done_.empty()) tell_starts_done(context);
  tell_of_table(context);
  set_timer(context);
}

void LocalSup::tell_of_table(ProcessContext& context) {
  const std::uint64_t changes = sup_->local->recent_changes().count();
  if (changes_told_ == changes) return;
  parts_.store.follow(context, sup_->name, std::exchange(changes_told_, changes));
  if (!sup_->manager) return;
  if (sup_->manager->watches_table() || sup_->router.has_waiting())
    to_manager(context, [](ChildManager& manager, Instant now) { manager.table_changed(now); });
  std::erase_if(sup_->diverged, [&](const Term& id) {
    const auto view = sup_->local->find(id);
    if (view && view->state == Supervisor::ChildState::running)
      to_manager(context, [id](ChildManager& manager, Instant now) { manager.review(id, now); });
    return !view || view->state == Supervisor::ChildState::running;
  });
}

void LocalSup::set_timer(ProcessContext& context) {
  auto at = sup_->local->next_timeout();
  // Only a timer that is due during a pause reveals it.
  if (sup_->local->has_shutdown_timeouts()) at = std::min(*at, context.time().now + kLateTick);
  if (!at || (timer_at_ && *timer_at_ <= *at)) return;
  timer_at_ = at;
  context.send_after(std::max(Duration::zero(), *at - context.time().now), context.self(),
                     kSupervisorTimeout);
}

void LocalSup::start(ProcessContext& context, const SupStart& start) {
  const ChildKey child{sup_->name, start.spec->id};
  if (parts_.store.may_start(child) ||
      (parts_.faults.quarantine(child) && !editor_->awaits_start(child.id)))
    return start_admitted(context, start);
  unadmitted_.insert(start.token);
  const auto admitted = [this, start, self = context.self()](ProcessContext& in,
                                                             const StoreResult& result) {
    in.run_in(self, [this, start, result](ProcessContext& own) {
      if (unadmitted_.erase(start.token) == 0) return;
      if (result) start_admitted(own, start);
      else sup_->local->start_failed(start.token, result.reason(), own.time().now);
      perform(own);
    });
  };
  parts_.store.admit(context, child, Listed{start.spec->in_list}, admitted);
}

// The start ends without an instance, and whoever has asked for it tries again.
void LocalSup::edit_messages(ProcessContext& context, const SupStart& start) {
  const StartToken token = start.token;
  unadmitted_.insert(token);
  editor_->write(
      context, start.spec->id, [this, token] { return unadmitted_.contains(token); },
      [this, token, id = start.spec->id](ProcessContext& own) {
        if (unadmitted_.erase(token) == 0) return;
        forget_holding(id);
        sup_->local->start_failed(token, atom("killed"), own.time().now);
        perform(own);
      });
}

bool LocalSup::awaits_worker_process(ProcessContext& context, const SupStart& start) {
  RemoteWorkers* const remote = parts_.native.remote();
  if (remote == nullptr) return false;

  // The store's admission may have run out by then.
  const auto retry = [this, start](ProcessContext& own) {
    if (unadmitted_.erase(start.token) == 0) return;
    this->start(own, start);
    perform(own);
  };
  if (!remote->delays_start(context, start.spec->start, retry)) return false;
  unadmitted_.insert(start.token);
  return true;
}

void LocalSup::start_admitted(ProcessContext& context, const SupStart& start) {
  if (editor_->awaits_start(start.spec->id)) return edit_messages(context, start);
  if (awaits_worker_process(context, start)) return;
  const ChildKey child{sup_->name, start.spec->id};
  if (const auto quarantine = parts_.faults.quarantine(child))
    return sup_->local->start_failed(start.token, *quarantine, context.time().now);
  parts_.store.begin(child, Role::holder);
  if (host_->start(context, start, Role::holder)) return;
  fallback_starts_.ask_about(context, *start.spec);
  auto worker = parts_.workers.resolve(start.spec->start);
  const Instant now = context.time().now;
  if (!worker) {
    context.log(LogLevel::error, "child " + to_text(start.spec->id, 200) + " of " +
                                     to_text(sup_->name) + ": " + worker.error());
    const auto [module, function] = start_target(*start.spec);
    const bool has_class = parts_.workers.has(module.atom_name()) &&
                           (function.is_atom("start_link") || function.is_atom("start"));
    return sup_->local->start_failed(start.token,
                                     has_class
                                         ? tuple(atom("bad_start"), binary(worker.error()))
                                         : tuple(atom("no_cpp_class"), module, context.node_name()),
                                     now);
  }
  NativeStart native{std::move(*worker), context.self()};
  native.child = {child.supervisor, child.id};
  native.is_first = is_first_start(start);
  native.server = server_options(start.spec->start);
  // One that a legacy member has started here gets its state by migrate/3. One that has run here
  // is started again by restart_child. A start_child may also overtake a failover.
  const bool exists =
      parts_.views.view() && sup_->manager && sup_->manager->names().spec_of(child.id);
  const bool restores =
      (!calls_.is<asked_by::Process>(start.call) || start.replaces.is_pid() || exists) &&
      parts_.store.may_have(child);
  if (restores) native.held = NativeHeld::yes;
  native_starts_.emplace(start.token, NativeStarting{start.spec->id, restores});
  if (!parts_.native.stuck(start.replaces))
    return host_->start_native(context, start, std::move(native), Role::holder);
  waiting_.insert(start.token);
  when_released(context, parts_.native, start.replaces, [this, start, native](ProcessContext& own) {
    if (waiting_.erase(start.token) > 0) host_->start_native(own, start, native, Role::holder);
  });
}

// A dynamic child that the manager starts has run before, since start_child has succeeded for it.
bool LocalSup::is_first_start(const SupStart& start) const {
  const Term& id = start.spec->id;
  if (start.call == 0 || start.replaces.is_pid()) return false;
  if (start.spec->is_on_demand()) return !sup_->saved->has_state(id);
  if (!calls_.is<asked_by::Manager>(start.call)) return true;
  return sup_->is_static(id) && !sup_->manager->children().has_failed_over(id) &&
         !sup_->saved->has_state(id);
}

void LocalSup::start_here(ProcessContext& context, StartToken token, NativeStart native) {
  const auto answered = [this, token](ProcessContext& own, const NativeStartResult& result) {
    start_answered(own, token, result);
    perform(own);
  };
  const SupervisedChild child = native.child;
  Term& name = native.worker.name;
  const Term via = name.is_tagged("via", 3) ? std::exchange(name, Term()) : Term();
  if (!via.is_nil() && via[2] != tuple(child.supervisor, child.id))
    return answered(context, NativeStartFailed{tuple(atom("name_is_not_child_id"), via[2])});
  Term pid = start_native(context, parts_.native, std::move(native), answered);
  if (!pid.is_pid()) return;
  if (is_listened_to(via))
    announce_instance(context, parts_.settings.host->kind(), parts_.peers, child, pid);
  instances_->begun(token, pid);
  const auto starting = native_starts_.find(token);
  if (starting == native_starts_.end()) return;
  starting_ids_.emplace(pid, starting->second.id);
  in_init_.emplace(token, std::move(pid));
}

void LocalSup::start_answered(ProcessContext& context, StartToken token,
                              const NativeStartResult& result) {
  const auto* const started = std::get_if<NativeStarted>(&result);
  const auto* const failed = std::get_if<NativeStartFailed>(&result);
  const auto starting = native_starts_.extract(token);
  if (starting.empty()) {
    const Result<Term> pid = started ? Result<Term>(started->pid)
                                     : Error{failed ? to_text(failed->reason, 200) : "ignore"};
    if (started && started->awaits_state) instances_->note_suspended_setup(token);
    if (!instances_->started(context, token, pid) && started)
      stop_native(context, parts_.native, started->pid, NativeKill{}, [](auto&, const auto&) {});
    return;
  }
  if (started && starting.mapped().restores)
    return give_state(context, token, starting.mapped().id, started->pid);
  if (failed) native_started(context, token, Term(), failed->reason);
  else native_started(context, token, started ? started->pid : atom("undefined"), Term());
}

// `pid`: [] if the start has failed for that reason.
void LocalSup::native_started(ProcessContext& context, StartToken token, const Term& pid,
                              const Term& reason) {
  if (const auto child = in_init_.extract(token); !child.empty())
    starting_ids_.erase(child.mapped());
  if (pid.is_nil()) sup_->local->start_failed(token, reason, context.time().now);
  else sup_->local->started(token, pid, context.time().now);
}

void LocalSup::restore(ProcessContext& context, const Term& id, Role role, Restored then) {
  if (!parts_.store.may_have({sup_->name, id})) return then(context, std::optional<Term>());
  const Store::Answer restored = [this, self = context.self(), then = std::move(then)](
                                     ProcessContext& in, const StoreResult& result) {
    in.run_in(self, [this, then, result](ProcessContext& own) {
      if (!result)
        return then(own, Error{result.reason().as_text().value_or(to_text(result.reason(), 200))});
      if (!result.value().is_tuple(2)) return then(own, std::optional<Term>());
      const Result<Term> state = decode_state(result.value()[0].bytes());
      if (!state) return then(own, Error{state.error()});
      const auto record = ServerRecord::from(*state);
      fallback_starts_.mark_takeover(
          own, record ? record->term(result.value()[1]) : *state,
          [then](ProcessContext& last, const Term& found) { then(last, std::optional(found)); });
    });
  };
  const ChildKey child{sup_->name, id};
  parts_.store.look(context, child, role,
                    [=, &store = parts_.store](ProcessContext& in, const StoreResult& found) {
                      if (found && found.value().is_atom("true"))
                        store.restore(in, child, role, Term(), restored);
                      else restored(in, found);
                    });
}

void LocalSup::give_state(ProcessContext& context, StartToken token, const Term& id,
                          const Term& pid) {
  // The next attempt needs the instance's registered name.
  const auto fail = [this, token, pid](ProcessContext& own, const Term& why) {
    stop_native(own, parts_.native, pid, NativeKill{},
                [this, token, why](ProcessContext& in, const Term&) {
                  native_started(in, token, Term(), why);
                  perform(in);
                });
  };
  const auto loaded = [this, token, pid, fail](ProcessContext& own, const CallResult& result) {
    if (!result.ok)
      return fail(own, sup_->flags.on_demand
                           ? result.value
                           : binary("the new instance ended: " + to_text(result.value, 500)));
    native_started(own, token, pid, Term());
    perform(own);
  };
  restore(context, id, Role::holder,
          [=, this](ProcessContext& own, const Result<std::optional<Term>>& state) {
            if (state) load_native(own, parts_.native, pid, {*state}, kForever, loaded);
            else fail(own, binary(state.error()));
          });
}

// An init that has not returned by then is left behind, as a callback is that does not return.
void LocalSup::end_start(ProcessContext& context, const SupAbandon& start) {
  if (unadmitted_.erase(start.token) > 0)
    return sup_->local->start_failed(start.token, atom("killed"), context.time().now);
  if (const auto child = in_init_.find(start.token); child != in_init_.end()) {
    const ChildSpec& spec = *start.spec;
    const NativeShutdown how = spec.shutdown == ShutdownKind::brutal_kill
                                   ? NativeShutdown(NativeKill{})
                               : spec.shutdown == ShutdownKind::infinity
                                   ? kForever
                                   : NativeShutdown(std::min(spec.shutdown_ms, kMostShutdownMs));
    // After its init, the start may be waiting for a store that does not answer.
    stop_native(context, parts_.native, child->second, how,
                [this, token = start.token](ProcessContext& own, const Term& reason) {
                  if (!in_init_.contains(token) || native_starts_.contains(token)) return;
                  native_started(own, token, Term(), reason);
                  perform(own);
                });
  }
  if (waiting_.erase(start.token) == 0) return host_->end_start(start.token);
  start_answered(context, start.token, NativeStartFailed{atom("abandoned")});
}

void LocalSup::exit_child(ProcessContext& context, const SupExitChild& exit) {
  if (host_->exit_child(context, exit)) return;
  const bool kill = exit.reason.is_atom("kill");
  if (!stopping_.insert(exit.pid).second) {
    if (kill) context.exit_signal(exit.pid, exit.reason);
    return;
  }
  const NativeShutdown how = kill ? NativeShutdown(NativeKill{}) : NativeShutdown(kForever);
  stop_native(context, parts_.native, exit.pid, how,
              [this, pid = exit.pid](ProcessContext& ctx, Term reason) {
                stopping_.erase(pid);
                if (sup_->local->id_of(pid)) parts_.ambiguous_exits.note(pid, reason);
                sup_->local->exited(pid, reason, ctx.time().now);
                perform(ctx);
              });
}

// An added child that has ended for good. Others stay in the table, as with OTP's supervisor, and
// start again when the ring changes, as with the original. In a supervisor without a module all are
// added: the list may not name yet what ended at once.
void LocalSup::forget(ProcessContext& context, const Term& id) {
  if (sup_->is_unlisted(id)) return activator_->forget_passivated(context, id);
  parts_.store.remove_ended(context, {sup_->name, id});
  parts_.faults.release(context, {sup_->name, id}, [](ProcessContext&, const StoreResult&) {});
  // A temporary child is in no list, and in the table no more.
  if (!sup_->list->spreads_itself() || !sup_->local->find(id)) return;
  const bool has_no_module = sup_->module.is_atom("supervisorring_plain") && !sup_->is_static(id);
  if (!has_no_module && !sup_->list->keeps(id)) return;
  delete_entry(context, id);
  to_manager(context,
             [id](ChildManager& manager, Instant now) { manager.names().deleted(id, now); });
  sup_->list->remove(context, id, [](ProcessContext&, const StoreResult&) {});
}

void LocalSup::close_call(ProcessContext& context, const SupReply& reply) {
  if (const auto caller = calls_.close(reply.call)) answer(context, *caller, reply);
}

void LocalSup::answer(ProcessContext& context, const SupCaller& caller, const SupReply& reply) {
  const Overloaded cases{[&](const asked_by::Process& by) { context.reply(by.from, reply.value); },
                         [&](const asked_by::Code& by) { by.then(context, reply.value); },
                         [&](const asked_by::Manager& by) {
                           starts_done_.push_back({by.child, reply.value});
                         },
                         [&](const asked_by::Activator& by) { by.then(context, reply); }};
  std::visit(cases, caller);
}

void LocalSup::to_manager(ProcessContext& context,
                          std::function<void(ChildManager&, Instant)> what) {
  sup_->manager_box.put(context, [sup = sup_, what = std::move(what)](ProcessContext& ctx) {
    what(*sup->manager, ctx.time().now);
  });
}

// ---- requests --------------------------------------------------------------------------------

void LocalSup::request(ProcessContext& context, const Term& tag, const Term& request, Answer then,
                       const SharedSpec& parsed) {
  Call call{SupRequest::parse(request), asked_by::Code{std::move(then), tag}};
  call.request.spec = parsed;
  accept(context, std::move(call));
}

void LocalSup::accept(ProcessContext& context, Call call) {
  if (!call.request.need) return dispatch(context, std::move(call));
  const Need need = *call.request.need;
  if (need == Need::end || need == Need::entry || suits_any_member(call.request.term()))
    return route(context, call, need);
  // Every member receives the id and the spec of a child that starts.
  const Term failure = atom(call.request.is(Kind::activate) ? "failed" : "error");
  ask_members_to_decode(context, parts_.ring.up(), call.request.term(),
                        [=, this](ProcessContext& in, const std::optional<Term>& refusal) {
                          if (refusal) answer(in, call.caller, {.value = tuple(failure, *refusal)});
                          else route(in, call, need);
                        });
}

// The call stays here if this member holds the child, or is to start it.
void LocalSup::route(ProcessContext& context, const Call& call, Need need) {
  const auto routed = [this, call](ProcessContext& own, const Route& route) {
    if (route.kind == Route::Kind::here) {
      if (releases_faults(call.request)) release_first(own, call);
      else if (!delegate(own, call)) dispatch(own, call);
      return perform(own);
    }
    if (route.kind == Route::Kind::wait)
      return answer(own, call.caller, {.value = error_answer(atom("child_server_timeout"))});
    const bool may_retry = has_next_owner(parts_.peers, parts_.views.view(), route.node);
    sup_->router.forward(
        own, parts_.ring, parts_.views, sup_->name, route.node, call.request.routed,
        [this, caller = call.caller, may_retry](ProcessContext& last, const CallResult& result) {
          answer(last, caller, {.value = answer_of_member(result, may_retry)});
        });
  };
  sup_->router.route(context, call.request.routed, call.request.id, need, routed);
}

void LocalSup::dispatch(ProcessContext& context, Call call) {
  const SupRequest& request = call.request;
  if (request.is(Kind::delete_child)) return delete_child(context, call);
  // Only processes send the requests that OTP's supervisor does not have.
  if (const auto* const process = std::get_if<asked_by::Process>(&call.caller)) {
    const Term& from = process->from;
    if (request.is(Kind::activate)) return activator_->activate(context, from, request.id);
    if (request.is(Kind::activate_for))
      return activator_->activate_for(context, from, request.term());
    if (request.is(Kind::fall_back)) return start_for_owner(context, call);
    if (request.is(Kind::edit_messages))
      return editor_->edit(context, from, request.id, request.argument()[1]);
    if (request.is(Kind::server_load))
      return context.reply(from, sup_->servers->load_of(request.id, context.time().now));
    if (request.is(Kind::add_child, Kind::add_child_here) && from.is_tuple(2))
      return add_child(context, from, request.argument());
    if (request.is(Kind::start_new_child)) watch_for_slow_start(context, *sup_, request.argument());
  }
  carry_out(context, std::move(call));
}

void LocalSup::carry_out(ProcessContext& context, Call call) {
  const SupRequest& request = call.request;
  // A legacy node hands a child over by start_child, with the spec of its own release.
  if (request.is(Kind::start_child) && !parts_.views.view() && sup_->is_static(request.id) &&
      sup_->manager)
    call.request.spec = sup_->manager->names().spec_of(request.id);
  take_up_failing(context, request);
  // A child that waits in backoff can be deleted without being terminated first.
  if (request.is(Kind::delete_child) && sup_->local->awaits_attempt(request.id))
    terminate_here(context, request.id);

  const auto tag = request_tag(call.caller);
  const CallId id = calls_.open(std::move(call.caller));
  // The BEAM repeats its open requests to a new port program, which must not start a child twice.
  const auto begun = tag ? host_->begun_before(*tag, id) : ChildHost::Begun{};
  if (begun.under_way) return;
  if (const auto known = begun.answer ? begun.answer : answered_at_once(request))
    return close_call(context, {id, *known});
  note_end_requested(context, request);
  sup_->local->call(id, request.term(), context.time().now, request.spec);
  perform(context);
}

void LocalSup::delete_child(ProcessContext& context, const Call& call) {
  const Term id = call.request.id;
  const Answer then = [this, caller = call.caller](ProcessContext& own, const Term& result) {
    answer(own, caller, {.value = result});
  };
  const auto view = sup_->local->find(id);
  const bool is_refused =
      (view && view->state == Supervisor::ChildState::running) || is_in_minority();
  if (sup_->is_unlisted(id) && !is_refused && !call.has_read_record) {
    // The owner may change while the server's record is read, so the call is routed anew.
    const Call again{SupRequest::parse(call.request.term()), call.caller, true};
    return activator_->delete_server(
        context, id, [this, again](ProcessContext& own) { accept(own, again); }, then);
  }
  // What the child has saved goes before the answer, since one that is added under its id is new.
  const auto deleted = [this, id, then](ProcessContext& own, const Term& result) {
    if (!result.is_atom("ok")) return then(own, result);
    const auto removed = [then, self = own.self()](ProcessContext& in, const Term& outcome) {
      in.run_in(self, [=](ProcessContext& last) { then(last, outcome); });
    };
    parts_.dispatcher.forget({sup_->name, id});
    sup_->servers->forget(id);
    parts_.store.remove(own, {sup_->name, id}, answer_as_term(removed));
  };
  carry_out(context, {call.request, asked_by::Code{deleted, request_tag(call.caller)}});
}

// start_child, answered when the supervisor's list has the child, too. A new child is written down
// while it starts.
void LocalSup::add_child(ProcessContext& context, const Term& from, const Term& spec) {
  if (sup_->flags.on_demand) return context.reply(from, error_answer(atom("on_demand")));
  if (sup_->list->is_void(spec)) return context.reply(from, error_answer(atom("superseded")));
  // The supervisor refuses an invalid spec, since the reason depends on its flags.
  auto checked = sup_->list->parse(spec);
  auto* const valid = std::get_if<ChildSpec>(&checked);
  const SharedSpec parsed = valid ? SharedSpec(std::move(*valid)) : SharedSpec();
  const Term* const id = id_in(spec);
  const bool was_there = id && sup_->local->find(*id);
  const bool is_new = id && !was_there && !sup_->list->keeps(*id);
  const auto [listed, child] = to_keep(spec, parsed);
  const auto added =
      std::make_shared<AddedChild>(parts_.spec_writer, sup_, from, listed, child, was_there);
  if (is_new) added->propose();
  SupRequest start = SupRequest::parse(tuple(atom("start_new_child"), spec));
  start.spec = parsed;
  const auto started = [added](ProcessContext& own, const Term& result) {
    added->started(own, result);
  };
  carry_out(context, {std::move(start), asked_by::Code{started, from[1]}});
  if (is_new && !added->is_started() && sup_->local->find(*id) && sup_->list->adds_while_starting())
    added->keep(context);
}

// What the list says of a child that runs here. One that does not move when a member joins is
// pinned to this member.
std::pair<Term, SharedSpec> LocalSup::to_keep(const Term& spec, const SharedSpec& parsed) const {
  if (sup_->flags.rebalance == Rebalance::join || !parsed ||
      parsed->restart == RestartType::temporary)
    return {spec, parsed};
  ChildSpec pinned = *parsed;
  pinned.node = parts_.ring.self();
  return {with_attempt(to_map(pinned), attempt_in(spec)), pinned};
}

bool LocalSup::is_in_minority() const {
  return parts_.ring.minority() || (sup_->manager && sup_->manager->status().stands_down);
}

std::optional<Term> LocalSup::answered_at_once(const SupRequest& request) const {
  if (request.is(Kind::which_children) && !sup_->local->stopping())
    return which_children_here(*sup_);
  if (request.is(Kind::which_child) && !sup_->local->stopping())
    return which_child_of(which_children_here(*sup_), request.id);
  if (request.is(Kind::count_children) && !sup_->local->stopping())
    return count_children_here(*sup_);
  const bool minority = is_in_minority();
  const bool deletes = request.is(Kind::delete_child);
  // A child on demand that is not active has nothing but its saved state.
  if ((deletes || request.is(Kind::terminate_child)) && activator_->is_passive(request.id))
    return atom("ok");
  // It was deleted before, but the members' list did not hear of that: who asks again tells it.
  if (deletes && !minority && !sup_->local->find(request.id) && sup_->list->spreads_itself() &&
      sup_->list->keeps(request.id)) {
    // A member that leaves starts nothing, so the child may only be waiting for an owner.
    if (parts_.ring.leaving())
      return error_answer(tuple(atom("no_member_up"), to_term(sup_->flags.members)));
    const bool is_gone = sup_->manager && sup_->manager->routes().is_gone_for_good(request.id);
    return is_gone ? atom("ok") : error_answer(atom("restarting"));
  }
  // A minority starts nothing, and deletes nothing that the majority may run.
  const bool starts = request.is(Kind::start_child, Kind::start_new_child, Kind::restart_child);
  if (!minority || !(starts || deletes)) return std::nullopt;
  return minority_refusal(parts_.ring);
}

void LocalSup::note_end_requested(ProcessContext& context, const SupRequest& request) {
  const bool terminate = request.is(Kind::terminate_child);
  const bool forget = request.is(Kind::delete_child);
  const auto view = terminate || forget ? sup_->local->find(request.id) : std::nullopt;
  if (!view || !sup_->manager) return;
  // A deletion ends no child that runs or starts.
  if (forget && view->state != Supervisor::ChildState::down &&
      view->state != Supervisor::ChildState::stopping)
    return;
  // The manager reads the table, so it has to know why a child is gone before it sees that.
  sup_->manager->end_requested(request.id, context.time().now);
  if (forget && view->state == Supervisor::ChildState::down) {
    sup_->manager->names().deleted(request.id, context.time().now);
    // A legacy node does not announce its deletions.
    sup_->list->amend(request.id, {});
  }
  sup_->manager_box.notify(context, MemberEvent::end_requested);
}

Term LocalSup::tag_of(CallId call) const { return calls_.tag_of(call).value_or(atom("none")); }

void LocalSup::call(ProcessContext& context, const Term& request, Answer then) {
  sup_->local->call(calls_.open(asked_by::Code{std::move(then)}), request, context.time().now);
  perform(context);
}

// ---- children that their owner declines ------------------------------------------------------

bool LocalSup::delegate(ProcessContext& context, const MgrStart& start) {
  const auto answered = [this, id = start.spec->id](ProcessContext& own, const CallResult& result) {
    to_manager(own, [id, result](ChildManager& manager, Instant now) {
      if (!result.ok) manager.starts().store_refused(id);
      manager.start_done(id, result.ok ? result.value : error_answer(result.value), now);
    });
  };
  return fallback_starts_.delegate(context, *start.spec, answered);
}

bool LocalSup::delegate(ProcessContext& context, const Call& call) {
  const auto answered = [this, caller = call.caller](ProcessContext& own,
                                                     const CallResult& result) {
    answer(own, caller, {.value = answer_of_member(result, true)});
  };
  return !is_in_minority() && fallback_starts_.delegate(context, call.request, answered);
}

void LocalSup::start_for_owner(ProcessContext& context, const Call& call) {
  Call start{SupRequest::parse(call.request.argument()), call.caller};
  const Term id = start.request.id;
  const bool is_start = start.request.is(Kind::start_child, Kind::start_new_child, Kind::add_child);
  if (!is_start || !fallback_starts_.accept(id, call.request.term()))
    return answer(context, call.caller, {.value = atom("declined")});

  // The code on this member defines the static children.
  if (start.request.is(Kind::start_child))
    start.request.spec = sup_->manager->names().static_spec(id);
  dispatch(context, std::move(start));
  to_manager(context,
             [id](ChildManager& manager, Instant now) { manager.delegation_begun(id, now); });
}

void LocalSup::send_back(ProcessContext& context, const ChildSpec& spec, const Term& reason) {
  if (!fallback_starts_.has_fallback(spec) || parts_.faults.quarantine({sup_->name, spec.id}))
    return;
  to_manager(context,
             [id = spec.id, crash = failure_summary(reason)](ChildManager& manager, Instant now) {
               manager.send_back(id, crash, now);
             });
}

// ---- children that cannot start --------------------------------------------------------------

// A restart or a deletion releases a child that does not run from its faults.
bool LocalSup::releases_faults(const SupRequest& request) const {
  if (!request.is(Kind::restart_child, Kind::delete_child) || parts_.ring.minority()) return false;
  const auto view = sup_->local->find(request.id);
  return parts_.faults.has({sup_->name, request.id}) && !(view && view->pid.is_pid());
}

void LocalSup::release_first(ProcessContext& context, const Call& call) {
  const SupRequest& request = call.request;
  take_up_failing(context, request);
  // Otherwise its next attempt could come between the release and the request.
  if (sup_->local->awaits_attempt(request.id) && request.is(Kind::delete_child))
    terminate_here(context, request.id);
  const bool is_unknown = !sup_->local->find(request.id) && !sup_->list->keeps(request.id);
  const auto released = [=, this, self = context.self()](ProcessContext& in, const Term& result) {
    in.run_in(self, [=, this](ProcessContext& own) {
      if (!result.is_atom("ok")) return answer(own, call.caller, {.value = result});
      const bool is_server = sup_->is_unlisted(request.id);
      const bool deletes = request.is(Kind::delete_child);
      // The first start of such a child has killed its node before its spec was stored.
      if (is_unknown && !is_server && deletes) return answer(own, call.caller, {.value = result});
      if (is_unknown && is_server && !deletes)
        return answer(own, call.caller, {.value = ok_answer(atom("undefined"))});
      dispatch(own, call);
      perform(own);
    });
  };
  parts_.faults.release(context, {sup_->name, request.id}, answer_as_term(released));
}

// The supervisor's table takes over a child whose start the manager tries again.
void LocalSup::take_up_failing(ProcessContext& context, const SupRequest& request) {
  if (!request.is(Kind::terminate_child, Kind::restart_child, Kind::delete_child) || !sup_->manager)
    return;
  const Term& id = request.id;
  if (sup_->manager->starts().is_starting(id)) {
    if (request.is(Kind::terminate_child)) sup_->local->keep_if_start_fails(id);
    return;
  }
  const SharedSpec spec = sup_->manager->starts().fails_by_itself(id)
                              ? sup_->manager->names().spec_of(id)
                              : SharedSpec();
  const auto failing = sup_->manager->starts().failing_start(id);
  if (!spec || !failing) return;
  sup_->local->adopt_failing(spec, failing->reason, context.time().now);
  sup_->manager->starts().stop_trying(id);
}

void LocalSup::terminate_here(ProcessContext& context, const Term& id) {
  const Term request = tuple(atom("terminate_child"), id);
  note_end_requested(context, SupRequest::parse(request));
  sup_->local->call(calls_.unawaited(), request, context.time().now);
}

void LocalSup::tell_of_failure(ProcessContext& context, const SupFailing& child) {
  if (child.delay)
    report_failure(*parts_.settings.host, parts_.faults, {sup_->name, child.id}, child.reason,
                   *child.delay);
  else parts_.faults.gave_up(context, *sup_, child.id, child.reason);
  if (const auto view = sup_->local->find(child.id); view && child.delay)
    send_back(context, view->spec, child.reason);
}

}  // namespace supervisorring
