#include "supervision/port/beam_children.h"
#include "supervision/port/worker_processes.h"

#include <unordered_set>

namespace supervisorring {

namespace {

Term child_key(const Term& supervisor, const Term& id) {
  return tuple(atom("child"), supervisor, id);
}

std::chrono::seconds wall_second(Instant at, const Time& time) {
  return std::chrono::floor<std::chrono::seconds>(
      time.wall - std::chrono::duration_cast<std::chrono::microseconds>(time.now - at));
}

}  // namespace

// ---- taking over ----------------------------------------------------------------------------

void BeamChildren::started(ProcessContext& context) {
  sup_->local->track_changes();
  sup_->local->tokens_above(beam_.next_token_base());
  take_over_history(context);
  take_over_children(context, context.time().now);
  beam_.takeover.erase(sup_->name);
}

// Why a predecessor was ending this supervisor; `stopped`: it was not.
SupEndCause BeamChildren::kept_end() const {
  const Term* const kept = beam_.kept(tuple(atom("ending"), sup_->name));
  if (kept == nullptr) return SupEndCause::stopped;
  return kept->is_atom("auto_shutdown") ? SupEndCause::auto_shutdown : SupEndCause::gave_up;
}

void BeamChildren::take_over_history(ProcessContext& context) {
  const Term* const kept = beam_.kept(tuple(atom("history"), sup_->name));
  if (kept == nullptr) return;
  const Time time = context.time();
  RestartIntensity::History restarts;
  for (const Term& second : kept->elements()) {
    const auto at = second.is_tuple(2) ? second[0].as_int64() : std::nullopt;
    if (!at || *at < 0 || std::chrono::seconds(*at) > time.wall) continue;
    restarts.emplace_back(
        time.now - (time.wall - std::chrono::microseconds(std::chrono::seconds(*at))),
        second[1].as_int64().value_or(1));
  }
  sup_->local->take_over_history(restarts);
}

void BeamChildren::take_over_children(ProcessContext& context, Instant now) {
  using Takeover = Supervisor::Takeover;
  std::unordered_map<Term, Term> states;
  std::unordered_set<Term> held;  // ids of the children that keepers hold
  const auto kept = beam_.kept_children(sup_->name);
  for (const auto& child : kept) states.emplace(child.id, child.state);
  for (const PortChild& child : beam_.takeover[sup_->name]) held.insert(child.id);
  const auto take = [&](Takeover how, const Term& id, const Term& written, const Term& pid,
                        StartToken token, std::uint64_t place) {
    const auto spec = check_child_spec(written, sup_->flags.auto_shutdown);
    if (const auto* good = std::get_if<ChildSpec>(&spec); good != nullptr && !sup_->local->find(id))
      return sup_->local->take_over(how, *good, pid, token, place, now);
    context.log(LogLevel::error, "child " + to_text(id, 200) + " of " + to_text(sup_->name) +
                                     " could not be taken over: " + to_text(written, 300));
  };
  for (const auto& child : kept) {
    if (held.contains(child.id)) continue;
    const bool again = child.state.is_atom("restarting") || child.state.is_atom("to_restart");
    take(again ? Takeover::restarting : Takeover::terminated, child.id, child.spec, Term(), 0,
         child.place);
  }
  for (const PortChild& child : beam_.takeover[sup_->name]) {
    const auto state = states.find(child.id);
    const auto is = [&](const char* kept_state) {
      return state != states.end() && state->second.is_atom(kept_state);
    };
    const Takeover of_pid = is("stopping") ? Takeover::stopping : Takeover::running;
    const Takeover of_start = is("restarting") ? Takeover::restarting : Takeover::starting;
    const Takeover how = is("to_restart")     ? Takeover::to_restart
                         : child.pid.is_pid() ? of_pid
                                              : of_start;
    take(how, child.id, child.spec, child.pid, child.token.value_or(0), child.place);
    if (!child.request.is_nil()) adopted_requests_.emplace(child.request, child.id);
  }
  sup_->local->taken_over(now, kept_end());
  for (const PortChild& child : beam_.takeover[sup_->name]) {
    if (child.exited) beam_exited(context, child.pid, *child.exited);
    else if (child.failed && !child.pid.is_pid())
      beam_started(
          context, *child.token,
          child.failed->is_atom("ignore") ? *child.failed : tuple(atom("error"), *child.failed));
  }
}

ChildHost::Begun BeamChildren::begun_before(const Term& tag, CallId call) {
  const auto begun = adopted_requests_.find(tag);
  if (begun == adopted_requests_.end()) return {};
  const Term id = begun->second;
  adopted_requests_.erase(begun);
  const auto view = sup_->local->find(id);
  if (view && view->state == Supervisor::ChildState::running) return {tuple(atom("ok"), view->pid)};
  return {std::nullopt, sup_->local->adopt_call(call, id)};
}

// The estate has the children that do not run. Keepers know those that do.
void BeamChildren::changed(ProcessContext& context) {
  const auto changes = sup_->local->take_changes();
  for (const Term& id : changes.ids) {
    const auto view = sup_->local->find(id);
    const Term key = child_key(sup_->name, id);
    const auto keep = [&](const char* state) {
      beam_.keep(key, tuple(to_wire(view->spec), atom(state), Term::unsigned_integer(view->place)));
    };
    if (sup_->local->is_to_restart(id)) keep("to_restart");
    else if (!view || view->state == Supervisor::ChildState::running) beam_.unkeep(key);
    else if (view->state == Supervisor::ChildState::down) keep("terminated");
    else if (view->state == Supervisor::ChildState::stopping) keep("stopping");
    else if (view->state == Supervisor::ChildState::restarting) keep("restarting");
  }
  if (const SupEndCause cause = sup_->local->end_cause(); cause != SupEndCause::stopped)
    beam_.keep(tuple(atom("ending"), sup_->name),
               atom(cause == SupEndCause::gave_up ? "gave_up" : "auto_shutdown"));
  if (changes.restarts) {
    std::vector<Term> seconds;
    for (const auto& [at, restarts] : sup_->local->intensity().history())
      seconds.push_back(tuple(integer(wall_second(at, context.time()).count()), integer(restarts)));
    beam_.keep(tuple(atom("history"), sup_->name), Term::list(std::move(seconds)));
  }
  for (const Term& each : std::exchange(done_, {}))
    beam_.order(tuple(atom("child_done"), sup_->name, each));
}

// ---- starting -------------------------------------------------------------------------------

bool BeamChildren::start(const SupStart& start, Role role) {
  if (has_class_for(local_.parts().workers, *start.spec)) return false;
  if (role == Role::candidate) {
    beam_.order(tuple(atom("start_candidate"), sup_->name, Term::unsigned_integer(start.token),
                      start.spec->id, atom("keeper"), to_wire(*start.spec)));
    return true;
  }
  beam_.order(tuple(atom("start_child"), sup_->name, Term::unsigned_integer(start.token),
                    start.spec->id, to_wire(*start.spec), local_.parts().calls.tag_of(start.call),
                    Term::unsigned_integer(start.place)));
  return true;
}

void BeamChildren::instruct(const handoff::Ticket& ticket, const Term& verb) {
  const Term as_term = tuple(Term::boolean(ticket.side == handoff::Side::source), ticket.id,
                             integer(static_cast<std::int64_t>(ticket.number)));
  beam_.order(tuple(atom("handoff"), sup_->name, ticket.id, as_term, verb));
}

void BeamChildren::discard(const Term& id, StartToken token, const Term& pid) {
  beam_.order(tuple(atom("discard"), sup_->name, id, Term::unsigned_integer(token), pid));
}

void BeamChildren::end_start(const Term& id, StartToken token) {
  beam_.order(tuple(atom("end_start"), sup_->name, id, Term::unsigned_integer(token)));
}

// A C++ child is a process here, by the pid of its proxy.
bool BeamChildren::exit_child(ProcessContext& context, const SupExitChild& exit) {
  // After a terminate_child, a linked child may end for good, as in OTP.
  const auto id = sup_->local->id_of(exit.pid);
  if (exit.reason.is_atom("shutdown") &&
      (sup_->local->stopping() || (id && sup_->local->is_to_restart(*id))))
    beam_.order(tuple(atom("warn_links"), exit.pid));

  if (context.is_alive(exit.pid)) return false;
  beam_.order(tuple(atom("exit_child"), sup_->name, exit.pid, exit.reason));
  return true;
}

void BeamChildren::handle_report(ProcessContext& context, const Term& input) {
  const Term& subject = input[2];
  const auto token = static_cast<StartToken>(subject.as_int64().value_or(0));
  if (input[0].is_atom("child_started")) return beam_started(context, token, input[3]);
  if (input[0].is_atom("proxy_started")) return proxy_started(context, token, input[3]);
  if (input[0].is_atom("child_exited")) return beam_exited(context, subject, input[3]);

  if (input[0].is_atom("handoff_done") && subject.is_tuple(3) && subject[2].is_int64()) {
    const auto side = subject[0].is_atom("true") ? handoff::Side::source : handoff::Side::target;
    local_.handoffs().gate_done(context, {side, subject[1], handoff::Number{subject[2].to_int64()}},
                                input[3]);
  }
  // The supervisor's tree on the BEAM is being stopped, child by child.
  if (input[0].is_atom("end_native") && !sup_->local->end_child(subject, context.time().now))
    beam_.order(tuple(atom("end_proxy"), subject, atom("shutdown")));
}

void BeamChildren::beam_started(ProcessContext& context, StartToken token, const Term& result) {
  const bool with_info = result.is_tagged("ok", 3);
  if ((result.is_tagged("ok", 2) || with_info) && result[1].is_pid())
    return local_.starts().succeed(context, token, result[1],
                                   with_info ? std::optional<Term>(result[2]) : std::nullopt);

  if (result.is_atom("ignore")) local_.starts().succeed(context, token, atom("undefined"));
  else local_.starts().fail(context, token, result.is_tagged("error", 2) ? result[1] : result);
  done_.push_back(Term::unsigned_integer(token));
}

void BeamChildren::beam_exited(ProcessContext& context, const Term& pid, const Term& reason) {
  local_.exited(context, pid, reason);
  done_.push_back(pid);
}

// ---- native children ------------------------------------------------------------------------

// A name is free on the BEAM when its last proxy has ended there.
bool BeamChildren::start_proxy(ProcessContext& context, const SupStart& start,
                               NativeStart& native) {
  const Term name = local_name(native.worker);
  Term proxy = name;
  if (beam_.workers != nullptr) {
    native.mfa = start.spec->start;
    native.port = beam_.workers->port_for(native.worker);
    proxy = tuple(name, native.port);
  }
  const Term order =
      native.is_candidate
          ? tuple(atom("start_candidate"), sup_->name, Term::unsigned_integer(start.token),
                  start.spec->id, atom("proxy"), proxy)
          : tuple(atom("start_proxy"), sup_->name, Term::unsigned_integer(start.token),
                  start.spec->id, proxy, local_.parts().calls.tag_of(start.call),
                  Term::unsigned_integer(start.place));
  const auto last = name.is_atom() ? proxies_.find(name) : proxies_.end();
  if (last == proxies_.end() || context.is_alive(last->second)) beam_.order(order);
  else proxy_waits_.emplace(context.monitor(last->second), ProxyWait{name, order});
  return true;
}

bool BeamChildren::handle_message(ProcessContext&, const Term& message) {
  if (!message.is_tagged("DOWN", 5)) return false;
  const auto waited = proxy_waits_.extract(message[1]);
  if (waited.empty()) return true;
  proxies_.erase(waited.mapped().name);
  beam_.order(waited.mapped().order);
  return true;
}

void BeamChildren::proxy_started(ProcessContext& context, StartToken token, const Term& result) {
  auto* const entry = local_.parts().table.find(token, InstanceTable::Phase::awaiting_proxy);
  if (!result.is_tagged("ok", 2) || !result[1].is_pid()) {
    const Term why = result.is_tagged("error", 2) ? result[1] : result;
    const bool taken = why.is_tagged("already_registered", 2);
    if (entry != nullptr)
      local_.starts().fail(context, token, taken ? tuple(atom("already_started"), why[1]) : why);
    return;
  }

  const Term& proxy = result[1];
  if (entry != nullptr) {
    const Term name = entry->unstarted->worker.name;
    if (name.is_atom()) proxies_.insert_or_assign(name, proxy);
    local_.starts().begin_init(context, *entry, proxy);
  }
  // Nobody else would end a proxy that no process here is bound to.
  if (!context.is_alive(proxy)) beam_.order(tuple(atom("end_proxy"), proxy, atom("normal")));
}

}  // namespace supervisorring
