// The children whose first start on this member has failed. The manager tries them again, and they
// are not in the supervisor's table meanwhile, or are down there.
#include "placement/manager/child_manager.h"

namespace supervisorring {

std::optional<FailingChild> ChildManager::failing_start(const Term& id) const {
  const Retries::Retry* const retry = retries_.find(id);
  const KnownChild* const child = children_.find(id);
  if (retry == nullptr || !retry->last.start_error || !local_ || !is_ours(child) ||
      !child->wanted || moves(id) || (children_.is_busy(id) && !starting_.contains(id)))
    return std::nullopt;
  return FailingChild{id, *retry->last.start_error,
                      starting_.contains(id) ? std::nullopt : std::optional(retry->at),
                      retry->failed_starts > local_->flags().intensity};
}

std::vector<FailingChild> ChildManager::failing_starts() const {
  std::vector<FailingChild> failing;
  for (const Term& id : retries_.ids())
    if (auto child = failing_start(id)) failing.push_back(*std::move(child));
  return failing;
}

bool ChildManager::fails_by_itself(const Term& id) const {
  return failing_start(id) && retries_.find(id)->last.cause == Failure::Cause::child;
}

SharedSpec ChildManager::spec_of(const Term& id) const {
  const KnownChild* const child = children_.find(id);
  if (child == nullptr || !child->wanted) return {};
  return child->spec ? child->spec : list_(id);
}

void ChildManager::stop_trying(const Term& id) {
  retries_.erase(id);
  KnownChild* const child = children_.find(id);
  if (child == nullptr) return;
  child->queued_to_start = false;
  child->seen_here = child->in_table = true;
}

bool ChildManager::has_failed_over(const Term& id) const {
  const KnownChild* const child = children_.find(id);
  return child != nullptr && child->had_other_owner;
}

}  // namespace supervisorring
