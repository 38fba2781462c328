#include "placement/manager/child_starts.h"

#include <algorithm>
#include <utility>

#include "otp/supervisor/start_answer.h"
#include "otp/term/failure_summary.h"
#include "placement/manager/declarations.h"

namespace supervisorring {

// `global` keeps the names of a silent node for up to 75 s with the default net_ticktime.
constexpr Duration kIgnoreIsRetried = std::chrono::minutes(2);

void ChildStarts::queue(const Term& id) {
  if (parts_.status.is_leaving) return;
  KnownChild* const child = parts_.children.find(id);
  if (child == nullptr || is_starting(id) || child->is_queued()) return;
  child->turn = StartTurn::queued;
  queued_.push_back(id);
}

std::optional<Term> ChildStarts::pop() {
  while (!queued_.empty()) {
    Term id = std::move(queued_.front());
    queued_.pop_front();
    KnownChild* const child = parts_.children.find(id);
    if (child == nullptr || !child->is_queued()) continue;
    child->turn = StartTurn::taken;
    return id;
  }
  return std::nullopt;
}

void ChildStarts::resume_postponed() {
  queued_.insert(queued_.begin(), postponed_.begin(), postponed_.end());
  postponed_.clear();
}

std::vector<Term> ChildStarts::take_queued() {
  resume_postponed();
  std::vector<Term> ids;
  while (auto id = pop()) ids.push_back(*std::move(id));
  return ids;
}

std::vector<Term> ChildStarts::take_awaited() {
  std::vector<Term> ids(awaited().begin(), awaited().end());
  std::ranges::copy(std::views::keys(declined_), std::back_inserter(ids));
  awaited_.clear();
  declined_.clear();
  return ids;
}

void ChildStarts::queue_all(const std::vector<Term>& ids) {
  for (const Term& id : ids) queue(id);
}

void ChildStarts::ask_or_queue(const Term& id, const std::optional<Term>& owner_before,
                               Instant now) {
  if (!parts_.holders.are_inferred() || !parts_.holders.asks().begin(id, owner_before, now))
    queue(id);
}

void ChildStarts::ask_for_all(Instant now) {
  std::vector<Term> ids = take_awaited();
  std::ranges::move(take_queued(), std::back_inserter(ids));
  for (const Term& id : ids) ask_or_queue(id, std::nullopt, now);
}

void ChildStarts::cancel(const Term& id) {
  if (is_starting(id)) starting_.at(id).is_unwanted = true;

  // What was about to start and is not in the table leaves no trace there: the next change of the
  // ring starts it all the same.
  KnownChild* const child = parts_.children.find(id);
  const bool was_queued =
      child && std::exchange(child->turn, StartTurn::taken) == StartTurn::queued;
  const bool was_asked_for = parts_.holders.asks().erase(id),
             was_retried = parts_.retries.erase(id);
  if (was_queued || was_asked_for || was_retried) parts_.children.look_again(id);
}

void ChildStarts::forget_waiting() {
  parts_.holders.asks().clear();
  take_awaited();
  take_queued();
}

void ChildStarts::pump(Instant now) {
  // In a view without owners nobody declares a child, and each has its owner of the view before.
  if (parts_.members.nobody() || !local() || !parts_.status.is_settled ||
      parts_.status.is_leaving || !parts_.holders.are_known())
    return;

  while (starting_.size() < limit_) {
    const auto id = pop();
    if (!id) return;
    start(*id, now);
  }
}

void ChildStarts::start(const Term& id, Instant now) {
  KnownChild* const child = parts_.children.find(id);
  if (!child->wanted || !parts_.children.is_ours(child) || parts_.open.contains(id)) return;
  if (parts_.holders.find(id) && !parts_.children.is_busy(id)) {
    const SharedSpec spec =
        parts_.fallbacks.may_decline() ? parts_.names.spec_of(id) : SharedSpec();
    const bool is_declined = spec && !parts_.fallbacks.reason_to_decline(*spec).is_nil();
    (is_declined ? declined_ : awaited_).try_emplace(id);
    return;
  }
  if (parts_.status.awaits_list_until && !parts_.names.static_spec(id)) {
    child->turn = StartTurn::queued;
    postponed_.push_back(id);
    return;
  }

  const SharedSpec spec = parts_.names.spec_of(id);
  if (!spec) {  // deleted; if it is added again, it is new here
    child->turn = StartTurn::due;
    return;
  }

  const auto view = local()->find(id);
  const bool is_down = view && view->state == Supervisor::ChildState::down;
  if (is_down && parts_.declarations.went_to(id, now) == parts_.members.self()) {
    parts_.retries.later({id, "it was terminated just now", Failure::Tell::late}, now);
  } else if (!view || is_down) {
    child->is_placed = true;
    begin(id, now);
    parts_.effects.add(MgrStart{spec, view.has_value()});
  } else if (view->state != Supervisor::ChildState::running) {
    parts_.retries.later({id, "an earlier copy of it is ending", Failure::Tell::late}, now);
  }
}

void ChildStarts::store_refused(const Term& id) {
  if (is_starting(id)) starting_.at(id).is_refused = true;
}

void ChildStarts::finish(const Term& id, const Term& result, Instant now) {
  // A start that was forgotten counts as one that began now.
  const auto known = starting_.extract(id);
  const Start start = known ? known.mapped() : Start{now};
  durations_.add(now - start.began);
  const StartAnswer answer = read_start_answer(result);
  // Such a child returns `ignore` when it finds the name of its old instance.
  KnownChild* const child = parts_.children.find(id);
  const Retries::Retry* const retry = parts_.retries.find(id);
  const bool ignores_too_early = answer.kind == StartAnswer::Kind::started && answer.pid.is_nil() &&
                                 child && child->has_just_run_elsewhere &&
                                 (!retry || now - retry->since < kIgnoreIsRetried);
  if (start.is_unwanted || (answer.kind != StartAnswer::Kind::failed && !ignores_too_early)) {
    if (child) child->has_just_run_elsewhere = false;
    parts_.retries.erase(id);
    return;
  }

  ++failure_count_;
  const bool by_child = !start.is_refused;
  const Term error = ignores_too_early              ? atom("ignore")
                     : result.is_tagged("error", 2) ? result[1]
                                                    : result;
  const Term& reason = error.is_tuple(2) && error[1].is_tagged("child", 9) ? error[0] : error;
  parts_.retries.later({.id = id,
                        .why = "start failed: " + failure_summary(reason),
                        .tell = by_child ? Failure::Tell::now : Failure::Tell::late,
                        .cause = by_child ? Failure::Cause::child : Failure::Cause::store,
                        .start_error = reason},
                       now);
  if (const auto failing = failing_start(id); failing && by_child)
    parts_.effects.add(MgrFailing{id, reason, failing->next_attempt.value_or(now) - now});
}

// Between its attempts, such a child is not in the supervisor's table, or is down there.
std::optional<FailingChild> ChildStarts::failing_start(const Term& id) const {
  const Retries::Retry* const retry = parts_.retries.find(id);
  const KnownChild* const child = parts_.children.find(id);
  if (retry == nullptr || !retry->last.start_error || !local() || !parts_.children.is_ours(child) ||
      !child->wanted || parts_.open.contains(id) ||
      (parts_.children.is_busy(id) && !is_starting(id)))
    return std::nullopt;
  return FailingChild{id, *retry->last.start_error,
                      is_starting(id) ? std::nullopt : std::optional(retry->at),
                      retry->failed_starts > local()->flags().intensity};
}

std::vector<FailingChild> ChildStarts::failing_starts() const {
  std::vector<FailingChild> failing;
  for (const Term& id : parts_.retries.ids())
    if (auto child = failing_start(id)) failing.push_back(*std::move(child));
  return failing;
}

bool ChildStarts::fails_by_itself(const Term& id) const {
  return failing_start(id) && parts_.retries.find(id)->last.cause == Failure::Cause::child;
}

void ChildStarts::stop_trying(const Term& id) {
  parts_.retries.erase(id);
  KnownChild* const child = parts_.children.find(id);
  if (child == nullptr) return;
  child->turn = StartTurn::taken;
  child->in_table = true;
}

BrokenInvariant ChildStarts::check_invariants() const {
  for (const Term& id : parts_.children.ids())
    if (parts_.children.find(id)->is_queued() && std::ranges::count(queued_, id) == 0 &&
        std::ranges::count(postponed_, id) == 0)
      return "a child whose turn is `queued` is in the queue";
  return parts_.children.check_invariants();
}

void ChildStarts::begin(const Term& id, Instant now) { starting_.try_emplace(id, Start{now}); }

}  // namespace supervisorring
