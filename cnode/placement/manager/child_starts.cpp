#include "placement/manager/child_starts.h"

#include <utility>

namespace supervisorring {

void ChildStarts::queue(const Term& id) {
  KnownChild* const child = children_.find(id);
  if (child != nullptr && !is_starting(id) && !std::exchange(child->queued_to_start, true))
    queued_.push_back(id);
}

std::optional<Term> ChildStarts::pop() {
  while (!queued_.empty()) {
    Term id = std::move(queued_.front());
    queued_.pop_front();
    KnownChild* const child = children_.find(id);
    if (child != nullptr && std::exchange(child->queued_to_start, false)) return id;
  }
  return std::nullopt;
}

std::optional<Term> ChildStarts::next() { return starting_.size() < limit_ ? pop() : std::nullopt; }

std::vector<Term> ChildStarts::take_queued() {
  std::vector<Term> ids;
  while (auto id = pop()) ids.push_back(*std::move(id));
  return ids;
}

std::vector<Term> ChildStarts::take_awaited() {
  std::vector<Term> ids(awaited().begin(), awaited().end());
  awaited_.clear();
  return ids;
}

ChildStarts::Start* ChildStarts::find(const Term& id) {
  const auto found = starting_.find(id);
  return found == starting_.end() ? nullptr : &found->second;
}

ChildStarts::Start ChildStarts::finish(const Term& id, Instant now) {
  const auto start = starting_.extract(id);
  return start ? start.mapped() : Start{now};
}

}  // namespace supervisorring
