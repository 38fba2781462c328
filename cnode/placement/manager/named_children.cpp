#include "placement/manager/named_children.h"

#include <map>
#include <unordered_set>

namespace supervisorring {

SharedSpec NamedChildren::spec_of(const Term& id) const {
  const KnownChild* const child = known_.find(id);
  if (child == nullptr || !child->wanted) return {};
  return child->spec ? child->spec : list_(id);
}

bool NamedChildren::is_over(const Term& id, const KnownChild& child) const {
  const auto view = list_has_all_ && !child.wanted ? known_.running(id) : std::nullopt;
  return view && view->spec.restart != RestartType::temporary && !view->spec.is_on_demand() &&
         !list_(id);
}

void NamedChildren::take_all(const SharedSpecs& children, Instant now) {
  while (!deleted_.empty() && now - deleted_.begin()->second >= kDeletedGrace)
    deleted_.erase(deleted_.begin());
  in_doubt_ = false;
  look_at_all_ = true;
  known_.want_none();
  for (const SharedSpec& spec : children) {
    KnownChild* const child = was_just_deleted(spec->id, now) ? nullptr : &known_.add(spec);
    // The first that names an id wins. The members' list tells what has changed in it.
    in_doubt_ = in_doubt_ || !child || child->wanted || spec->in_list;
    if (!child || child->wanted) continue;
    child->keep(spec);
    child->wanted = true;
  }
  named_ = in_doubt_ ? SharedSpecs() : children;
}

bool NamedChildren::take(const NamedChanges& changes, std::vector<Term>& ids, Instant now) {
  // Where a deleted child is still named, it comes back.
  if (!deleted_.empty() && now - deleted_.begin()->second >= kDeletedGrace) {
    in_doubt_ = true;
    return false;
  }
  for (const NamedChange& change : changes) {
    ids.push_back(change.id);
    if (!change.spec) {
      deleted_.erase(change.id);
      look_at_.push_back(change.id);
      if (KnownChild* const child = known_.find(change.id)) child->wanted = false;
    } else if (!was_just_deleted(change.id, now)) {
      KnownChild& child = known_.add(*change.spec);
      child.keep(*change.spec);
      child.wanted = true;
    }
  }
  if (look_at_.size() > kMaxRecentChanges) look_at_.clear(), look_at_all_ = true;
  if (!changes.empty()) named_ = {}, in_doubt_ = true;
  return true;
}

bool NamedChildren::take_changes(const SharedSpecs& children, std::vector<Term>& ids, Instant now) {
  if (in_doubt_) return false;
  std::size_t begin = 0, old_end = named_.size(), new_end = children.size();
  while (begin < old_end && begin < new_end && named_[begin].is(children[begin])) ++begin;
  while (old_end > begin && new_end > begin && named_[old_end - 1].is(children[new_end - 1]))
    --old_end, --new_end;
  if (old_end - begin + new_end - begin > kMaxRecentChanges) return false;
  std::unordered_set<Term> before, after;
  for (std::size_t at = begin; at < old_end; ++at) before.insert(named_[at]->id);
  for (std::size_t at = begin; at < new_end; ++at) {
    const Term& id = children[at]->id;
    const KnownChild* const known = known_.find(id);
    const bool named_elsewhere = known && known->wanted && !before.contains(id);
    if (named_elsewhere || was_just_deleted(id, now) || !after.insert(id).second) return false;
  }
  for (std::size_t at = begin; at < old_end; ++at) {
    const Term& id = named_[at]->id;
    KnownChild* const child = after.contains(id) ? nullptr : known_.find(id);
    if (!child) continue;
    child->wanted = false;
    look_at_.push_back(id);
    ids.push_back(id);
  }
  for (std::size_t at = begin; at < new_end; ++at) {
    KnownChild& child = known_.add(children[at]);
    child.keep(children[at]);
    child.wanted = true;
    ids.push_back(children[at]->id);
  }
  if (look_at_.size() > kMaxRecentChanges) look_at_.clear(), look_at_all_ = true;
  named_ = children;
  return true;
}

void NamedChildren::deleted(const Term& id, Instant now) {
  deleted_.erase(id);
  deleted_.try_emplace(id, now);
  if (KnownChild* const child = known_.find(id)) child->wanted = child->is_placed = false;
  unnamed_.erase(id);
  in_doubt_ = true;
}

void NamedChildren::handler_told(const Term& id) { deleted_.erase(id); }

std::vector<Term> NamedChildren::deleted_since(Instant since, std::size_t limit) const {
  std::vector<Term> ids;
  for (const auto& [id, at] : deleted_)
    if (at > since && ids.size() < limit) ids.push_back(id);
  return ids;
}

bool NamedChildren::was_just_deleted(const Term& id, Instant now) {
  const auto at = deleted_.find(id);
  if (at == deleted_.end()) return false;
  if (now - at->second < kDeletedGrace && !known_.is_busy(id)) return true;
  deleted_.erase(at);  // so long ago, or it has been started again
  return false;
}

std::vector<Supervisor::View> NamedChildren::unnamed(const Supervisor& local, Instant now,
                                                     bool no_other) {
  std::vector<Supervisor::View> out;
  std::unordered_map<Term, Unnamed> unnamed;
  for (const Supervisor::View& view : to_look_at(local)) {
    const Term& id = view.spec.id;
    if (const KnownChild* const child = known_.find(id); child && child->wanted) continue;
    if (view.spec.is_on_demand()) continue;
    // The members do not write down temporary children.
    if (no_other && view.spec.restart == RestartType::temporary) continue;
    const auto known = unnamed_.find(id);
    Unnamed one = known == unnamed_.end() ? Unnamed{now, false} : known->second;
    one.unwanted = one.unwanted || ring_changed_ || no_other;
    unnamed.emplace(id, one);
    const bool at_rest = view.state == Supervisor::ChildState::running ||
                         view.state == Supervisor::ChildState::down || local.awaits_attempt(id);
    if (one.unwanted && at_rest && now - one.since >= kUnnamedGrace) out.push_back(view);
  }
  unnamed_ = std::move(unnamed);
  ring_changed_ = false;
  look_at_.clear();
  look_at_all_ = false;
  looked_until_ = local.recent_changes().count();
  return out;
}

// Those that may have begun or ceased to be unnamed since the last time, or all.
std::vector<Supervisor::View> NamedChildren::to_look_at(const Supervisor& local) const {
  std::vector<Supervisor::View> views;
  std::vector<Term> ids = look_at_;
  if (look_at_all_ || !local.recent_changes().since(looked_until_, ids)) {
    local.for_each([&](const Supervisor::View& view) { views.push_back(view); });
    return views;
  }
  for (const auto& [id, one] : unnamed_) ids.push_back(id);
  std::map<std::uint64_t, Supervisor::View, std::greater<>> by_place;
  for (const Term& id : ids)
    if (const auto view = local.find(id)) by_place.emplace(view->place, *view);
  for (const auto& [place, view] : by_place) views.push_back(view);
  return views;
}

}  // namespace supervisorring
