// The requests of OTP's supervisor (supervisor:start_child/2 and the like).
#include "otp/supervisor/supervisor.h"

namespace supervisorring {

namespace {

Term error(std::string_view reason) { return tuple(atom("error"), atom(reason)); }

}  // namespace

void Supervisor::call(CallId call, const Term& request, Instant now) {
  if (stop_reason_) return;  // the caller sees the supervisor end
  if (request.is_atom("which_children")) return reply(call, which_children());
  if (request.is_atom("count_children")) return reply(call, count_children());
  if (request.is_tagged("start_child", 2) || request.is_tagged("start_new_child", 2))
    return handle_start_child(call, request, now);
  if (request.is_tagged("terminate_child", 2)) return handle_terminate_child(call, request, now);
  if (request.is_tagged("restart_child", 2)) return handle_restart_child(call, request);
  if (request.is_tagged("delete_child", 2)) return handle_delete_child(call, request, now);
  if (request.is_tagged("get_childspec", 2)) return handle_get_childspec(call, request);
  reply(call, tuple(atom("error"), tuple(atom("unknown_call"), request)));
}

void Supervisor::handle_start_child(CallId call, const Term& request, Instant now) {
  auto checked = check_child_spec(request[1], flags_.auto_shutdown);
  if (auto* reason = std::get_if<Term>(&checked)) return reply(call, tuple(atom("error"), *reason));
  auto& spec = std::get<ChildSpec>(checked);
  if (request[0].is_atom("start_new_child") && is_full() && !find_child(spec.id))
    return reply(call, error("max_children"));
  start_child(call, std::move(spec), now);
}

// By what runs and what starts.
bool Supervisor::is_full() const {
  return flags_.max_children && active() + starting() >= *flags_.max_children;
}

void Supervisor::start_child(CallId call, const SharedSpec& spec, Instant) {
  if (stop_reason_) return;
  Child* child = find_child(spec->id);
  if (!child) {
    const Seq seq = next_seq_++;
    Child& fresh = add_child(seq, spec);
    answer_by(fresh, call);
    return attempt(seq, fresh, StartKind::first);
  }
  if (child->state == ChildState::running)
    return reply(call, tuple(atom("error"), tuple(atom("already_started"), child->pid)));
  if (child->token() != 0 || child->state == ChildState::stopping)
    return wait(*child, {call, atom("start_child"), spec});
  reply(call, error("already_present"));
}

bool Supervisor::wait_for_child(CallId call, const Term& id, const Term& request) {
  Child* child = find_child(id);
  if (!child || (child->token() == 0 && child->state != ChildState::stopping)) return false;
  wait(*child, {call, request, SharedSpec()});
  return true;
}

void Supervisor::handle_terminate_child(CallId call, const Term& request, Instant now) {
  const Term& id = request[1];
  if (wait_for_child(call, id, request)) {
    // A start that is under way is given up instead of waited for.
    if (Child* child = find_child(id);
        child && child->token() != 0 && !std::exchange(child->busy->abandoned, true))
      effects_.push_back(SupAbandon{child->token(), child->spec});
    return;
  }
  const auto item = find_item(id);
  if (!item) return reply(call, error("not_found"));
  auto& [seq, child] = *item;
  if (child.state == ChildState::running) {
    answer_by(child, call);
    return begin_stopping(seq, child, now);
  }
  clear(seq, child);
  reply(call, atom("ok"));
}

bool Supervisor::end_child(const Term& pid, Instant now) {
  const auto item = find_by_pid(pid);
  if (!item) return false;
  leave_group(item->first);
  if (item->second.state == ChildState::running) begin_stopping(item->first, item->second, now);
  return true;
}

Supervisor::Children::Item* Supervisor::find_down(CallId call, const Term& request) {
  if (wait_for_child(call, request[1], request)) return nullptr;
  Children::Item* const item = find_item(request[1]);
  if (!item) return reply(call, error("not_found")), nullptr;
  const ChildState state = item->second.state;
  if (state == ChildState::running) return reply(call, error("running")), nullptr;
  if (state == ChildState::restarting) return reply(call, error("restarting")), nullptr;
  return item;
}

void Supervisor::handle_restart_child(CallId call, const Term& request) {
  if (awaits_attempt(request[1])) {
    auto& [seq, child] = *find_item(request[1]);
    answer_by(child, call);
    return attempt(seq, child, StartKind::restart);
  }
  Children::Item* const item = find_down(call, request);
  if (!item) return;
  answer_by(item->second, call);
  attempt(item->first, item->second, StartKind::on_call);
}

void Supervisor::handle_delete_child(CallId call, const Term& request, Instant now) {
  const Children::Item* const item = find_down(call, request);
  if (!item) return;
  reply(call, atom("ok"));
  forget(item->first, Term(request[1]), now);
}

void Supervisor::handle_get_childspec(CallId call, const Term& request) {
  if (wait_for_child(call, request[1], request)) return;
  const Child* child = find_child(request[1]);
  if (!child) return reply(call, error("not_found"));
  reply(call, tuple(atom("ok"), to_map(*child->spec)));
}

void Supervisor::wait(Child& child, Waiting request) {
  if (waiting_ >= kMaxWaitingCalls) return reply(request.call, error("too_many_waiting_calls"));
  ++waiting_;
  make_busy(child).waiting.push_back(std::move(request));
}

// What its start or stop comes to is the answer to `call`.
void Supervisor::answer_by(Child& child, CallId call) {
  Busy& busy = make_busy(child);
  busy.call = call;
  busy.answer = true;
}

std::vector<Supervisor::Waiting> Supervisor::take_waiting(Child& child) {
  return child.busy ? std::exchange(child.busy->waiting, {}) : std::vector<Waiting>();
}

void Supervisor::run_waiting(const Term& id, Instant now) {
  Child* const child = find_child(id);
  if (!child) return;
  auto waiting = take_waiting(*child);
  if (child->state == ChildState::running) child->busy.reset();
  run_all(std::move(waiting), now);
}

// In order. One that makes the child busy again leaves the rest waiting, still in order: they queue
// up behind it.
void Supervisor::run_all(std::vector<Waiting> waiting, Instant now) {
  for (Waiting& next : waiting) {
    --waiting_;
    if (stop_reason_) continue;
    if (next.spec) start_child(next.call, next.spec, now);
    else call(next.call, next.request, now);
  }
}

}  // namespace supervisorring
