#include "otp/supervisor/supervisor.h"
#include "otp/term/answer.h"
#include "otp/term/reason_text.h"

#include <algorithm>
#include <iterator>

#include "otp/supervisor/lost_child.h"
#include "otp/term/failure_summary.h"
#include "otp/util/steps.h"

namespace supervisorring {

namespace {

// Of one that is taken over: leaves room for those that come
constexpr std::uint64_t kMaxPlace = std::uint64_t{1} << 62;

Term error(std::string_view reason) { return tuple(atom("error"), atom(reason)); }

}  // namespace

// ---- starting -------------------------------------------------------------------------------

Supervisor::Supervisor(Term name, SupervisorFlags flags)
    : name_(std::move(name)),
      flags_(flags),
      intensity_(flags.intensity, flags.period),
      loops_(flags.intensity, flags.period) {}

void Supervisor::attempt(Seq seq, Child& child, StartKind kind) {
  child.state = kind == StartKind::restart ? ChildState::restarting : ChildState::starting;
  Busy& busy = make_busy(child);
  busy.start_kind = kind;
  busy.token = next_token_++;
  busy.abandoned = false;
  by_token_[busy.token] = seq;
  loops_.attempting(seq);
  changed(child.spec->id);
  effects_.push_back(SupStart{busy.token, child.spec, child.pid, busy.answer ? busy.call : 0, seq});
}

void Supervisor::started(StartToken token, const Term& pid, Instant now,
                         const std::optional<Term>& info) {
  const auto it = by_token_.find(token);
  if (it == by_token_.end()) {
    if (pid.is_pid()) effects_.push_back(SupExitChild{pid, atom("kill")});
    return;
  }
  const Seq seq = it->second;
  by_token_.erase(it);
  group_starts_.erase(seq);
  Child& child = children_.at(seq);
  child.busy->token = 0;
  child.busy->suspicions = 0;
  const Term id = child.spec->id;
  const bool answer = std::exchange(child.busy->answer, false);
  const CallId call = child.busy->call;
  if (pid.is_pid()) {
    child.state = ChildState::running;
    give_pid(seq, child, pid);
    child.set_history(now);
    loops_.started(seq, now);
  } else {
    child.state = ChildState::down;
    loops_.forget(seq);
  }
  changed(id);
  if (answer) reply(call, info ? tuple(atom("ok"), pid, *info) : tuple(atom("ok"), pid));
  if (stop_reason_) return continue_stop(now);
  if (!pid.is_pid() && child.spec->restart == RestartType::temporary) return forget(seq, id, now);
  run_waiting(id, now);
  go_on_with_group(now);
}

bool Supervisor::loss_recurs(Seq seq, const Child& child, const Term& reason, Instant now) {
  if (!lost::may_be_cause(reason)) return false;
  loops_.faulted(seq, child.spec->id, reason, now);
  return loops_.faults_recur(seq);
}

// A start that was lost with its worker process has not failed, unless that keeps happening. A
// restart has nobody to answer, and its failure would count.
bool Supervisor::repeats_start(Seq seq, Child& child, const Term& reason, Instant now) {
  Busy& busy = *child.busy;
  if (!lost::is_loss(reason) || busy.abandoned || stop_reason_) return false;
  if (loss_recurs(seq, child, reason, now)) return false;
  return !lost::is_suspect(reason) || busy.start_kind == StartKind::restart ||
         busy.suspicions++ < lost::kMaxRetries;
}

void Supervisor::start_failed(StartToken token, const Term& failure, Instant now) {
  const auto it = by_token_.find(token);
  if (it == by_token_.end()) return;
  const Seq seq = it->second;
  by_token_.erase(it);
  Child& child = children_.at(seq);
  if (!group_stops_.contains(seq) && repeats_start(seq, child, failure, now))
    return attempt(seq, child, child.busy->start_kind);

  const Term reason = lost::is_suspect(failure) ? lost::convicted(failure) : failure;
  child.busy->token = 0;
  child.busy->suspicions = 0;
  const Term id = child.spec->id;
  const StartKind kind = child.busy->start_kind;
  const bool answer = std::exchange(child.busy->answer, false);
  const CallId call = child.busy->call;
  changed(id);
  if (kind == StartKind::first) {
    if (child.busy->abandoned && reason.is_atom("killed")) answer_terminated(child);
    if (answer) {
      const Term why = tuple(reason, to_child_record(*child.spec, atom("undefined")));
      // A start that was given up has not failed by itself, whatever its reason says.
      const auto failure = child.busy->abandoned ? std::nullopt : std::optional(reason);
      effects_.emplace_back(SupReply{call, tuple(atom("error"), why), failure});
    }
    return forget(seq, id, now);
  }
  if (answer) reply(call, tuple(atom("error"), reason));
  if (kind == StartKind::on_call) {
    child.state = ChildState::down;
    if (stop_reason_) return continue_stop(now);
    run_waiting(id, now);
    return go_on_with_group(now);
  }
  if (!child.busy->abandoned) report_error("start_error", child, reason);
  if (stop_reason_) {
    child.state = ChildState::down;
    return continue_stop(now);
  }
  if (!group_stops_.contains(seq) &&
      back_off(seq, child, reason, CrashLoops::Failed::starting, now)) {
    run_waiting(id, now);
    return go_on_with_group(now);
  }
  if (!loops_.is_in_backoff(seq)) others_stay_down(seq);
  // Requests that came in the meantime see the child as `restarting`, and may end that, before it
  // is tried again.
  run_waiting(id, now);
  const auto again = find_item(id);
  if (stop_reason_ || !again || again->first != seq) return;
  Child& still = again->second;
  if (still.state == ChildState::restarting && still.token() == 0)
    return restart(seq, still, reason, now);
  go_on_with_group(now);
}

// It was ended for those who asked for that.
void Supervisor::answer_terminated(Child& child) {
  waiting_ -= std::erase_if(child.busy->waiting, [this](const Waiting& each) {
    const bool terminated = !each.spec && each.request.is_tagged("terminate_child", 2);
    if (terminated) reply(each.call, atom("ok"));
    return terminated;
  });
}

// ---- exits ----------------------------------------------------------------------------------

void Supervisor::give_pid(Seq seq, Child& child, const Term& pid) {
  has_run_plain_child_ = has_run_plain_child_ || !child.spec->is_on_demand();
  child.pid = pid;
  by_pid_.add(pid.hash(), children_.number_of(seq));
}

void Supervisor::forget_pid(Seq seq, Child& child) {
  if (!handing_off_.empty()) handing_off_.erase(child.pid);
  changed(child.spec->id);
  by_pid_.remove(child.pid.hash(), children_.number_of(seq));
}

void Supervisor::moved_away(const Term& id, Instant now) {
  const auto item = find_item(id);
  if (!item || item->second.state != ChildState::running) return;
  forget_pid(item->first, item->second);
  item->second.state = ChildState::down;
  forget(item->first, id, now);
}

void Supervisor::adopt(const SharedSpec& spec, const Term& pid, std::uint64_t place) {
  Child& child = add_child(place, spec);
  child.state = ChildState::running;
  give_pid(place, child, pid);
  changed(spec->id);
}

void Supervisor::set_history(const Term& id, Instant since) {
  if (Child* const child = find_child(id)) child->set_history(since);
}

void Supervisor::exited(const Term& pid, const Term& reason, Instant now) {
  const auto item = find_by_pid(pid);
  if (!item) return;
  auto& [seq, child] = *item;
  const bool handing_off = handing_off_.contains(pid);
  forget_pid(seq, child);
  if (child.state == ChildState::stopping) return stopped(seq, child, reason, now);
  child.state = ChildState::down;
  if (stop_reason_) return continue_stop(now);
  if (group_stops_.contains(seq)) return ended_in_group(seq, child, reason, now);
  if (lost::is_loss(reason)) return restart_lost(seq, child, reason, handing_off, now);
  const RestartType type = child.spec->restart;
  if (type == RestartType::permanent ||
      (type == RestartType::transient && is_abnormal_stop(reason))) {
    report_error("child_terminated", child, reason);
    if (handing_off) return forget(seq, Term(child.spec->id), now);
    if (!back_off(seq, child, reason, CrashLoops::Failed::running, now))
      restart(seq, child, reason, now);
    return;
  }
  if (is_abnormal_stop(reason)) report_error("child_terminated", child, reason);
  child_ended_for_good(seq, child, now);
}

// A server on demand is activated again by its next request or timer.
void Supervisor::restart_lost(Seq seq, Child& child, const Term& reason, bool was_handing_off,
                              Instant now) {
  if (child.spec->is_on_demand() || child.spec->restart == RestartType::temporary)
    return child_ended_for_good(seq, child, now);
  if (was_handing_off) return forget(seq, Term(child.spec->id), now);
  if (!loss_recurs(seq, child, reason, now) ||
      !back_off(seq, child, reason, CrashLoops::Failed::running, now))
    attempt(seq, child, StartKind::restart);
}

void Supervisor::restart(Seq seq, Child& child, const Term& reason, Instant now) {
  changes_.restarts = tracks_;
  if (excused_.erase(child.spec->id) == 0 && !counts_alone(seq, child, now) && !intensity_.add(now))
    return give_up(child, reason, now);
  if (flags_.strategy != Strategy::one_for_one && !loops_.is_in_backoff(seq))
    return restart_group(seq, now);
  attempt(seq, child, StartKind::restart);
}

void Supervisor::give_up(Child& child, const Term& reason, Instant now) {
  child.state = ChildState::down;
  effects_.push_back(SupFailing{child.spec->id, reason, std::nullopt});
  report_error("shutdown", child, atom("reached_max_restart_intensity"));
  end(atom("shutdown"), SupEndCause::gave_up, now);
}

void Supervisor::child_ended_for_good(Seq seq, Child& child, Instant now) {
  const bool significant = child.spec->significant;
  effects_.push_back(SupEndedForGood{child.spec->id});
  clear(seq, child);
  check_auto_shutdown(significant, now);
}

void Supervisor::check_auto_shutdown(bool significant, Instant now) {
  if (flags_.auto_shutdown == AutoShutdown::never || !significant) return;
  if (flags_.auto_shutdown == AutoShutdown::all_significant) {
    for (const auto& [seq, child] : children_)
      if (child.spec->significant && child.state != ChildState::down &&
          child.state != ChildState::stopping)
        return;
  }
  end(atom("shutdown"), SupEndCause::auto_shutdown, now);
}

void Supervisor::clear(Seq seq, Child& child) {
  leave_group(seq);
  loops_.forget(seq);
  changed(child.spec->id);
  if (child.spec->restart == RestartType::temporary) {
    erase_child(seq);
  } else {
    child.state = ChildState::down;
  }
}

void Supervisor::forget(Seq seq, const Term& id, Instant now) {
  leave_group(seq);
  changed(id);
  auto waiting = take_waiting(children_.at(seq));
  erase_child(seq);
  if (stop_reason_) return continue_stop(now);
  run_all(std::move(waiting), now);
  go_on_with_group(now);
}

// ---- stopping -------------------------------------------------------------------------------

void Supervisor::begin_stopping(Seq seq, Child& child, Instant now) {
  child.state = ChildState::stopping;
  changed(child.spec->id);
  if (child.spec->shutdown == ShutdownKind::brutal_kill) {
    effects_.push_back(SupExitChild{child.pid, atom("kill")});
    return;
  }
  effects_.push_back(SupExitChild{child.pid, atom("shutdown")});
  if (child.spec->shutdown == ShutdownKind::infinity) return;
  const Instant kill_at = now + std::min(child.spec->shutdown_ms, kMostShutdownMs);
  make_busy(child).kill_at = kill_at;
  kill_times_.emplace(kill_at, seq);
}

void Supervisor::timeout(Instant now) {
  while (!kill_times_.empty() && kill_times_.begin()->first <= now) {
    Child& child = children_.at(kill_times_.begin()->second);
    kill_times_.erase(kill_times_.begin());
    child.busy->kill_at.reset();
    effects_.push_back(SupExitChild{child.pid, atom("kill")});
  }
  attempt_due(now);
}

void Supervisor::was_paused(Duration lost) {
  for (const auto& [at, seq] : std::exchange(kill_times_, {})) {
    children_.at(seq).busy->kill_at = at + lost;
    kill_times_.emplace(at + lost, seq);
  }
}

std::optional<Instant> Supervisor::next_timeout() const {
  const auto attempt = has_room_for_attempt() ? loops_.next_timeout() : std::nullopt;
  if (kill_times_.empty()) return attempt;
  return std::min(kill_times_.begin()->first, attempt.value_or(Instant::max()));
}

void Supervisor::stopped(Seq seq, Child& child, const Term& reason, Instant now) {
  Busy busy;
  if (child.busy) busy = std::move(*std::exchange(child.busy, nullptr));
  if (busy.kill_at) kill_times_.erase({*busy.kill_at, seq});
  report_shutdown(child, reason);
  const bool on_call = busy.answer;
  if (on_call) reply(busy.call, atom("ok"));
  if (group_stops_.contains(seq) && !on_call && child.spec->restart != RestartType::temporary)
    await_turn(seq, child);
  else clear(seq, child);
  if (stop_reason_) return continue_stop(now);
  run_all(std::move(busy.waiting), now);
  go_on_with_group(now);
}

void Supervisor::stop(const Term& reason, Instant now) { end(reason, SupEndCause::stopped, now); }

void Supervisor::end(const Term& reason, SupEndCause cause, Instant now) {
  if (stop_reason_) return;
  stop_reason_ = reason;
  cause_ = cause;
  group_stops_.clear();
  group_starts_.clear();
  continue_stop(now);
}

void Supervisor::continue_stop(Instant now) {
  if (ended_) return;
  while (!children_.empty()) {
    auto& [seq, child] = *children_.rbegin();
    if (child.state == ChildState::stopping) return;
    if (child.token() != 0) {
      if (!std::exchange(child.busy->abandoned, true))
        effects_.push_back(SupAbandon{child.token(), child.spec});
      return;
    }
    if (child.state == ChildState::running) return begin_stopping(seq, child, now);
    changed(child.spec->id);
    erase_child(seq);
  }
  ended_ = true;
  effects_.push_back(SupEnd{*stop_reason_, cause_});
}

// ---- taking over ----------------------------------------------------------------------------

void Supervisor::take_over(Takeover how, const SharedSpec& spec, const Term& pid, StartToken token,
                           std::uint64_t place, Instant now) {
  const Seq seq = place == 0 || place > kMaxPlace || children_.contains(place) ? next_seq_ : place;
  next_seq_ = std::max(next_seq_, seq + 1);
  Child& child = add_child(seq, spec);
  child.set_history(now);
  recent_.add(spec->id);
  switch (how) {
    case Takeover::terminated: return;
    case Takeover::running:
    case Takeover::stopping:
      child.state = ChildState::running;
      give_pid(seq, child, pid);
      if (how == Takeover::stopping) begin_stopping(seq, child, now);
      return;
    case Takeover::to_restart:
      group_stops_.insert(seq);
      if (pid.is_pid()) {
        child.state = ChildState::running;
        give_pid(seq, child, pid);
        return;
      }
      make_busy(child).start_kind = StartKind::restart;
      child.state = ChildState::restarting;
      break;
    case Takeover::restarting:
      group_starts_.insert(seq);
      make_busy(child).start_kind = StartKind::restart;
      child.state = ChildState::restarting;
      break;
    case Takeover::starting:
      make_busy(child);
      child.state = ChildState::starting;
      break;
  }
  if (token == 0) return;
  make_busy(child).token = token;
  by_token_[token] = seq;
}

void Supervisor::taken_over(Instant now, SupEndCause ending) {
  if (ending != SupEndCause::stopped) end(atom("shutdown"), ending, now);
  if (stop_reason_) return;
  if (flags_.strategy != Strategy::one_for_one) return go_on_with_group(now);
  for (const Seq seq : std::exchange(group_starts_, {}))
    if (Child& child = children_.at(seq); child.token() == 0)
      attempt(seq, child, StartKind::restart);
}

bool Supervisor::adopt_call(CallId call, const Term& id) {
  Child* child = find_child(id);
  if (!child || child->token() == 0 || child->busy->answer) return false;
  child->busy->call = call;
  child->busy->answer = true;
  return true;
}

// ---- looking --------------------------------------------------------------------------------

const Supervisor::Children::Item* Supervisor::find_item(const Term& id) const {
  const auto number = by_id_.find(
      id.hash(), [&](std::uint32_t one) { return children_.by_number(one).second.spec->id == id; });
  return number == HashIndex::kNone ? nullptr : &children_.by_number(number);
}
Supervisor::Children::Item* Supervisor::find_item(const Term& id) {
  return const_cast<Children::Item*>(std::as_const(*this).find_item(id));
}

const Supervisor::Children::Item* Supervisor::find_by_pid(const Term& pid) const {
  const auto number = by_pid_.find(
      pid.hash(), [&](std::uint32_t one) { return children_.by_number(one).second.pid == pid; });
  return number == HashIndex::kNone ? nullptr : &children_.by_number(number);
}
Supervisor::Children::Item* Supervisor::find_by_pid(const Term& pid) {
  return const_cast<Children::Item*>(std::as_const(*this).find_by_pid(pid));
}

Supervisor::Child* Supervisor::find_child(const Term& id) {
  const auto item = find_item(id);
  return item ? &item->second : nullptr;
}

Supervisor::Child& Supervisor::add_child(Seq seq, const SharedSpec& spec) {
  const auto number = children_.add(seq);
  by_id_.add(spec->id.hash(), number);
  Child& child = children_.by_number(number).second;
  child.spec = spec;
  return child;
}

Supervisor::Busy& Supervisor::make_busy(Child& child) {
  if (!child.busy) child.busy = std::make_unique<Busy>();
  return *child.busy;
}

void Supervisor::erase_child(Seq seq) {
  loops_.forget(seq);
  if (!excused_.empty()) excused_.erase(children_.at(seq).spec->id);
  by_id_.remove(children_.at(seq).spec->id.hash(), children_.number_of(seq));
  children_.erase(seq);
}

std::optional<Supervisor::View> Supervisor::find(const Term& id) const {
  const auto item = find_item(id);
  if (!item) return std::nullopt;
  return view_of(*item);
}

Supervisor::View Supervisor::view_of(const Children::Item& item) {
  static const Term none;
  const auto& [seq, child] = item;
  return {*child.spec, child.spec,
          child.state, child.has_process() ? child.pid : none,
          seq,         Instant(std::chrono::milliseconds(std::int64_t{child.history_since_ms}))};
}

std::optional<Term> Supervisor::id_of(const Term& pid) const {
  const auto item = find_by_pid(pid);
  if (!item) return std::nullopt;
  return item->second.spec->id;
}

void Supervisor::for_each(const SharedFunction<void(const View&)>& visit) const {
  steps_taken += children_.size();
  for (auto it = children_.rbegin(); it != children_.rend(); ++it) visit(view_of(*it));
}

void Supervisor::for_some(std::size_t count, std::size_t round,
                          const SharedFunction<void(const View&)>& visit) const {
  children_.for_some(count, round, [&](const Children::Item& item) { visit(view_of(item)); });
}

Term Supervisor::listed(const Child& child) {
  const char* const idle = child.state == ChildState::restarting ? "restarting" : "undefined";
  return tuple(child.spec->id, child.has_process() ? child.pid : atom(idle),
               to_term(child.spec->type), child.spec->modules);
}

Term Supervisor::which_children() const {
  std::vector<Term> out;
  out.reserve(children_.size());
  steps_taken += children_.size();
  for (auto it = children_.rbegin(); it != children_.rend(); ++it)
    if (!it->second.starts_first()) out.push_back(listed(it->second));
  return Term::list(std::move(out));
}

std::optional<Term> Supervisor::which_child(const Term& id) const {
  const Children::Item* const item = find_item(id);
  if (item == nullptr || item->second.starts_first()) return std::nullopt;
  return listed(item->second);
}

Term Supervisor::count_children() const {
  std::int64_t specs = 0, active = 0, supervisors = 0, workers = 0;
  for (const auto& [seq, child] : children_) {
    if (child.starts_first()) continue;
    ++specs;
    if (child.has_process()) ++active;
    ++(child.spec->type == ChildType::worker ? workers : supervisors);
  }
  return list({tuple(atom("specs"), integer(specs)), tuple(atom("active"), integer(active)),
               tuple(atom("supervisors"), integer(supervisors)),
               tuple(atom("workers"), integer(workers))});
}

// What a child that was told to end ended with, where OTP finds it worth a report.
void Supervisor::report_shutdown(const Child& child, const Term& reason) {
  const bool asked_for = child.spec->shutdown == ShutdownKind::brutal_kill
                             ? reason.is_atom("killed")
                             : reason.is_atom("shutdown");
  const bool permanent = child.spec->restart == RestartType::permanent;
  if (!asked_for && (permanent || is_abnormal_stop(reason)))
    report_error("shutdown_error", child, reason);
}

void Supervisor::report_error(std::string_view what, const Child& child, const Term& reason) {
  std::string text(what);
  // A server has logged its own crash, as far as its format_status/1 allows. A bare text may
  // be an error of the store, which nobody else logs. The HTTP port cuts it off.
  const bool is_summarized = child.spec->is_on_demand() && !reason.is_binary();
  text += ": child " + to_text(child.spec->id, 200) + " of " + to_text(name_, 200) + ": " +
          (is_summarized ? failure_summary(reason) : redacted_text(reason, 500));
  effects_.push_back(SupReport{SupReport::Level::error, std::move(text)});
}

// ---- calls -----------------------------------------------------------------------------------

void Supervisor::call(CallId call, const Term& request, Instant now, const SharedSpec& parsed) {
  if (stop_reason_) return;  // the caller sees the supervisor end
  if (request.is_atom("which_children")) return reply(call, which_children());
  if (request.is_atom("count_children")) return reply(call, count_children());
  if (request.is_tagged("start_child", 2) || request.is_tagged("start_new_child", 2))
    return handle_start_child(call, request, parsed, now);
  if (request.is_tagged("terminate_child", 2)) return handle_terminate_child(call, request, now);
  if (request.is_tagged("restart_child", 2)) return handle_restart_child(call, request);
  if (request.is_tagged("delete_child", 2)) return handle_delete_child(call, request, now);
  if (request.is_tagged("get_childspec", 2)) return handle_get_childspec(call, request);
  reply(call, tuple(atom("error"), tuple(atom("unknown_call"), request)));
}

void Supervisor::handle_start_child(CallId call, const Term& request, SharedSpec spec,
                                    Instant now) {
  // Only the flags tell whether a significant child is valid.
  if (!spec || (spec->significant && flags_.auto_shutdown == AutoShutdown::never)) {
    auto checked = check_child_spec(request[1], flags_.auto_shutdown);
    if (auto* reason = std::get_if<Term>(&checked))
      return reply(call, tuple(atom("error"), *reason));
    spec = std::get<ChildSpec>(std::move(checked));
  }
  if (request[0].is_atom("start_new_child") && is_full() && !find_child(spec->id))
    return reply(call, error("max_children"));
  start_child(call, spec, now);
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

// ---- group restarts --------------------------------------------------------------------------

// Group restarts: the strategies one_for_all and rest_for_one.
//
// The group are all children, or the one that ended and those after it in the table. Those that run
// end one by one, the newest first. Then all start one by one, the oldest first, also those that
// were down before. Temporary children are forgotten. Until its turn a child reads `restarting`.
// When one does not start, its group is restarted, which counts as a restart. Three kinds do not
// take part: children that a call is stopping, that are being handed off, or that are in backoff.

void Supervisor::restart_group(Seq failed, Instant now) {
  const auto first =
      flags_.strategy == Strategy::one_for_all ? children_.begin() : children_.find(failed);
  for (auto it = first; it != children_.end(); ++it) {
    auto& [seq, child] = *it;
    const bool runs = child.state == ChildState::running;
    const bool starts = child.token() != 0;
    if (child.state == ChildState::stopping || (runs && handing_off_.contains(child.pid)) ||
        group_stops_.contains(seq) || loops_.find(seq))
      continue;
    if (runs || starts) {
      group_starts_.erase(seq);
      group_stops_.insert(seq);
      changed(child.spec->id);
    } else {
      await_turn(seq, child);
    }
  }
  go_on_with_group(now);
}

void Supervisor::await_turn(Seq seq, Child& child) {
  await_attempt(seq, child);
  group_starts_.insert(seq);
}

void Supervisor::go_on_with_group(Instant now) {
  if (stop_reason_) return;
  while (!group_stops_.empty()) {
    const Seq seq = *group_stops_.rbegin();
    Child& child = children_.at(seq);
    if (child.state == ChildState::running) begin_stopping(seq, child, now);
    if (child.state == ChildState::stopping || child.token() != 0) return;
    await_turn(seq, child);  // its start, which was under way, came to nothing
  }
  if (group_starts_.empty()) return;
  const Seq seq = *group_starts_.begin();
  Child& child = children_.at(seq);
  if (child.token() == 0) attempt(seq, child, StartKind::restart);
}

// A member that ended before it was told to: no restart of its own.
void Supervisor::ended_in_group(Seq seq, Child& child, const Term& reason, Instant now) {
  report_shutdown(child, reason);
  if (child.spec->restart == RestartType::temporary) return forget(seq, Term(child.spec->id), now);
  await_turn(seq, child);
  go_on_with_group(now);
}

// When the member `failed` has not started: those after it are down until it is tried again, which
// takes them in again.
void Supervisor::others_stay_down(Seq failed) {
  if (!group_stops_.empty()) return;
  for (const Seq seq : std::exchange(group_starts_, {})) {
    if (seq == failed) continue;
    Child& child = children_.at(seq);
    child.state = ChildState::down;
    changed(child.spec->id);
  }
}

void Supervisor::leave_group(Seq seq) {
  group_stops_.erase(seq);
  group_starts_.erase(seq);
}

bool Supervisor::is_to_restart(const Term& id) const {
  const auto item = find_item(id);
  return item && group_stops_.contains(item->first);
}

// ---- backoff ---------------------------------------------------------------------------------

// Children whose crash loop concerns only themselves (crash_loops.h).
//
// While such a child waits for its next attempt it reads `restarting`, and has no start under way.
// It takes no part in its siblings' group restarts and causes none.

bool Supervisor::counts_alone(Seq seq, const Child& child, Instant now) const {
  return flags_.on_crash_loop == OnCrashLoop::backoff || loops_.is_in_backoff(seq) ||
         loops_.faults_recur(seq) || (backs_off_ && backs_off_(child.spec->id, now));
}

bool Supervisor::back_off(Seq seq, Child& child, const Term& reason, CrashLoops::Failed how,
                          Instant now) {
  const Term& id = child.spec->id;
  if (excused_.contains(id) || !counts_alone(seq, child, now)) return false;
  const bool is_first = !loops_.is_in_backoff(seq);
  const auto delay = loops_.failed(seq, id, reason, how, now);
  if (!delay) return false;
  await_attempt(seq, child);
  if (is_first)
    effects_.emplace_back(
        SupReport{SupReport::Level::error, "crash loop: child " + to_text(id, 200) + " of " +
                                               to_text(name_, 200) + " restarts with backoff"});
  effects_.emplace_back(SupFailing{id, reason, delay});
  return true;
}

void Supervisor::await_attempt(Seq seq, Child& child) {
  leave_group(seq);
  child.state = ChildState::restarting;
  make_busy(child).start_kind = StartKind::restart;
  changed(child.spec->id);
}

void Supervisor::adopt_failing(const SharedSpec& spec, const Term& reason, Instant now) {
  const Children::Item* const item = find_item(spec->id);
  if (stop_reason_ || (item && item->second.state != ChildState::down)) return;
  const Seq seq = item ? item->first : next_seq_++;
  await_attempt(seq, item ? children_.at(seq) : add_child(seq, spec));
  loops_.back_off(seq, spec->id, reason, now);
}

void Supervisor::keep_if_start_fails(const Term& id) {
  if (Child* const child = find_child(id); child != nullptr && child->starts_first())
    child->busy->start_kind = StartKind::on_call;
}

bool Supervisor::awaits_attempt(Seq seq, const Child& child) const {
  return child.state == ChildState::restarting && child.token() == 0 &&
         !group_starts_.contains(seq) && loops_.is_in_backoff(seq);
}

bool Supervisor::awaits_attempt(const Term& id) const {
  const Children::Item* const item = find_item(id);
  return item != nullptr && awaits_attempt(item->first, item->second);
}

bool Supervisor::has_room_for_attempt() const { return !stop_reason_ && starting() < max_starts_; }

void Supervisor::attempt_due(Instant now) {
  while (has_room_for_attempt()) {
    const auto seq = loops_.take_due(now);
    if (!seq) return;
    attempt(*seq, children_.at(*seq), StartKind::restart);
  }
}

std::optional<FailingChild> Supervisor::failing(const Term& id) const {
  const Children::Item* const item = find_item(id);
  return item ? loops_.find(item->first) : std::nullopt;
}

void Supervisor::reply(CallId call, Term value) {
  effects_.push_back(SupReply{call, std::move(value)});
}

std::vector<SupEffect> Supervisor::take_effects() { return std::exchange(effects_, {}); }

void Supervisor::set_flags(const SupervisorFlags& flags) {
  flags_ = flags;
  intensity_ = RestartIntensity(flags.intensity, flags.period);
  loops_.set_intensity(flags.intensity, flags.period);
}

void Supervisor::changed(const Term& id) {
  recent_.add(id);
  if (tracks_) changes_.ids.push_back(id);
}

}  // namespace supervisorring
