#include "otp/supervisor/supervisor.h"

#include <algorithm>
#include <iterator>

namespace supervisorring {

namespace {

// Of one that is taken over: leaves room for those that come
constexpr std::uint64_t kMaxPlace = std::uint64_t{1} << 62;

bool is_quiet(const Term& reason) {
  return reason.is_atom("normal") || reason.is_atom("shutdown") || reason.is_tagged("shutdown", 2);
}

}  // namespace

// ---- starting -------------------------------------------------------------------------------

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
  const Term id = child.spec->id;
  const bool answer = std::exchange(child.busy->answer, false);
  const CallId call = child.busy->call;
  if (pid.is_pid()) {
    child.state = ChildState::running;
    give_pid(seq, child, pid);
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

void Supervisor::start_failed(StartToken token, const Term& reason, Instant now) {
  const auto it = by_token_.find(token);
  if (it == by_token_.end()) return;
  const Seq seq = it->second;
  by_token_.erase(it);
  Child& child = children_.at(seq);
  child.busy->token = 0;
  const Term id = child.spec->id;
  const StartKind kind = child.busy->start_kind;
  const bool answer = std::exchange(child.busy->answer, false);
  const CallId call = child.busy->call;
  changed(id);
  if (kind == StartKind::first) {
    if (child.busy->abandoned && reason.is_atom("killed")) answer_terminated(child);
    if (answer)
      reply(call,
            tuple(atom("error"), tuple(reason, to_child_record(*child.spec, atom("undefined")))));
    return forget(seq, id, now);
  }
  if (kind == StartKind::on_call) {
    child.state = ChildState::down;
    if (answer) reply(call, tuple(atom("error"), reason));
    if (stop_reason_) return continue_stop(now);
    run_waiting(id, now);
    return go_on_with_group(now);
  }
  if (answer) reply(call, tuple(atom("error"), reason));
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
  const RestartType type = child.spec->restart;
  if (type == RestartType::permanent || (type == RestartType::transient && !is_quiet(reason))) {
    report_error("child_terminated", child, reason);
    if (handing_off) return forget(seq, Term(child.spec->id), now);
    if (!back_off(seq, child, reason, CrashLoops::Failed::running, now))
      restart(seq, child, reason, now);
    return;
  }
  if (!is_quiet(reason)) report_error("child_terminated", child, reason);
  child_ended_for_good(seq, child, now);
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
  return {*child.spec, child.spec, child.state, child.has_process() ? child.pid : none, seq};
}

std::optional<Term> Supervisor::id_of(const Term& pid) const {
  const auto item = find_by_pid(pid);
  if (!item) return std::nullopt;
  return item->second.spec->id;
}

void Supervisor::for_each(const std::function<void(const View&)>& visit) const {
  for (auto it = children_.rbegin(); it != children_.rend(); ++it) visit(view_of(*it));
}

Term Supervisor::which_children() const {
  std::vector<Term> out;
  out.reserve(children_.size());
  for (auto it = children_.rbegin(); it != children_.rend(); ++it) {
    const Child& child = it->second;
    if (child.starts_first()) continue;
    const Term pid = child.has_process()
                         ? child.pid
                         : atom(child.state == ChildState::restarting ? "restarting" : "undefined");
    out.push_back(tuple(child.spec->id, pid, to_term(child.spec->type), child.spec->modules));
  }
  return Term::list(std::move(out));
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
  if (!asked_for && (permanent || !is_quiet(reason))) report_error("shutdown_error", child, reason);
}

void Supervisor::report_error(std::string_view what, const Child& child, const Term& reason) {
  std::string text(what);
  text += ": child " + to_text(child.spec->id, 200) + " of " + to_text(name_, 200) + ": " +
          to_text(reason, 500);
  effects_.push_back(SupReport{SupReport::Level::error, std::move(text)});
}

}  // namespace supervisorring
