// Looking at the children: where each belongs, and what is being done about it.
#include <algorithm>

#include "placement/manager/child_manager.h"

namespace supervisorring {

Result<Term> ChildManager::owner_of(const Term& id) const {
  if (members_.nobody()) return Error{"no member is up"};
  const auto key = children_.key_of(id);
  if (!key) return Error{key.error()};
  const Term node = waits_for(id, *members_.ring());
  if (node.is_atom()) return Error{"it waits for " + to_text(node)};
  return members_.ring()->owner(*key);
}

Term ChildManager::waits_for(const Term& id, const Ring& ring) const {
  const KnownChild* const child = children_.find(id);
  return child && waits(*child, ring) ? child->node() : Term();
}

bool ChildManager::drained() const {
  if (!leaving_) return false;
  return !local_ || out_.size() + local_->active() + local_->starting() == 0;
}

bool ChildManager::nobody_takes(Instant now) const {
  if (!leaving_ || !local_ || now - leaving_since_ < kLastTries || out_.size() + in_.size() > 0)
    return false;
  if (members_.nobody()) return true;
  bool hopeless = true;
  local_->for_each([&](const Supervisor::View& view) {
    if (view.state == Supervisor::ChildState::down) return;
    const KnownChild* const child = children_.find(view.spec.id);
    if (child && !child->has_position) return;  // it has no owner at all
    const Retries::Retry* const retry = retries_.find(view.spec.id);
    hopeless = hopeless && retry && retry->last.hopeless && now - retry->since >= kLastTries / 2;
  });
  return hopeless;
}

ChildManager::Status ChildManager::status() const {
  return {to_start_.size(), starting_.size(), asks_.size() + awaited_.size(),
          to_move_.size(),  out_.size(),      in_.size()};
}

std::string ChildManager::doing(const Term& id) const {
  for (std::string what : {out_.doing(id), in_.doing(id), asks_.doing(id)})
    if (!what.empty()) return what;
  if (starting_.contains(id)) return "starting";
  if (const Retries::Retry* const retry = retries_.find(id)) return retry->last.why;
  if (const Term* const holder = directory_.holder(id)) return "held by " + to_text(*holder);
  const KnownChild* const child = children_.find(id);
  if (child && child->queued_to_start) return "waiting to start";
  if (to_move_.contains(id)) return "waiting to move";
  const bool in_doubt = settled_ && !knows_holders() && !children_.view(id);
  return in_doubt ? "waiting for the members to agree on a view" : "";
}

std::vector<std::pair<Term, std::string>> ChildManager::pending(std::size_t limit) const {
  std::vector<std::pair<Term, std::string>> out;
  const auto add = [&](const auto& ids) {
    for (const Term& id : ids) {
      if (out.size() == limit) return;
      out.emplace_back(id, doing(id));
    }
  };
  add(out_.ids());
  add(retries_.ids());
  add(in_.ids());
  add(asks_.ids());
  add(std::views::keys(awaited_));
  return out;
}

std::vector<std::pair<Term, std::string>> ChildManager::left_here(std::size_t limit) const {
  std::vector<std::pair<Term, std::string>> out;
  if (!local_) return out;
  local_->for_each([&](const Supervisor::View& view) {
    const Term& id = view.spec.id;
    if (out.size() >= limit || view.state == Supervisor::ChildState::down) return;
    const KnownChild* const child = children_.find(id);
    if (is_ours(child) && !leaving_) return;
    out.emplace_back(id, child && !child->has_position ? "its id cannot be placed" : doing(id));
  });
  return out;
}

std::vector<Term> ChildManager::stopped_for_handoff() const {
  std::vector<Term> ids;
  std::ranges::copy_if(out_.ids(), std::back_inserter(ids),
                       [this](const Term& id) { return out_.has_stopped(id) && out_.holds(id); });
  return ids;
}

Result<ChildManager::Explained> ChildManager::explain(const Term& id, Instant now) const {
  if (members_.nobody()) return Error{"no member is up"};
  const auto key = children_.key_of(id);
  if (!key) return Error{key.error()};
  const Ring::Point point = members_.ring()->point_of(*key);
  Explained out{*key, point.digest, point.number, point.member};
  out.leaving.assign(members_.leaving().begin(), members_.leaving().end());
  if (leaving_ && !members_.is_up(members_.self())) out.leaving.push_back(members_.self());
  for (const Term& node : members_.up()->members())
    if (!members_.owners()->has(node)) out.not_in_set.push_back(node);
  const KnownChild* const child = children_.find(id);
  out.named = child && child->wanted;
  out.doing = doing(id);
  const Retries::Retry* const retry = retries_.find(id);
  if (retry && !out_.contains(id)) out.next_try = std::max(Duration::zero(), retry->at - now);
  return out;
}

std::unordered_map<Term, std::size_t> ChildManager::moving_to(std::size_t limit) const {
  std::unordered_map<Term, std::size_t> counts;
  for (const Term& id : out_.ids()) ++counts[out_.target(id)];
  for (const Term& id : std::views::keys(to_move_) | std::views::take(limit))
    if (const KnownChild* const child = children_.find(id);
        child && child->owner && !is_ours(child) && moves(*child))
      ++counts[*child->owner];
  return counts;
}

std::size_t ChildManager::failing() const {
  return static_cast<std::size_t>(std::ranges::distance(retries_.ids()));
}

std::vector<Term> ChildManager::known_ids(std::size_t limit) const {
  std::vector<Term> ids;
  std::ranges::copy(children_.ids() | std::views::take(limit), std::back_inserter(ids));
  return ids;
}

}  // namespace supervisorring
