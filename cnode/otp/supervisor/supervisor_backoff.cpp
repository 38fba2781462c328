// Children whose crash loop concerns only themselves (crash_loops.h).
//
// While such a child waits for its next attempt it reads `restarting`, and has no start under way.
// It takes no part in its siblings' group restarts and causes none.
#include "otp/supervisor/supervisor.h"

namespace supervisorring {

bool Supervisor::counts_alone(Seq seq, const Child& child, Instant now) const {
  return flags_.on_crash_loop == OnCrashLoop::backoff || loops_.is_in_backoff(seq) ||
         (backs_off_ && backs_off_(child.spec->id, now));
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

}  // namespace supervisorring
