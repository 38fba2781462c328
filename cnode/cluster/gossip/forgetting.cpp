#include "cluster/gossip/forgetting.h"

#include <algorithm>

namespace supervisorring {

void Forgetting::departed(const Term& name, Instant now) {
  departed_.emplace_front(name, now);
  if (departed_.size() > kMaxDeparted) departed_.pop_back();
}

bool Forgetting::has_departed(const Term& name) const {
  return std::ranges::any_of(departed_, [&](const auto& each) { return each.first == name; });
}

void Forgetting::refuse_departed(RingSets& theirs, const RingSets& ours, Instant now) const {
  for (const auto& [name, at] : departed_) {
    if (now - at >= kDepartedIsRefused) return;
    if (!ours.knows(name) && !theirs.up.is_member(name)) theirs.forget(name);
  }
}

std::vector<Term> Forgetting::old_names(const RingSets& sets, Time time) const {
  const Stamp limit = Timestamp::of_wall(time.wall - *limit_);
  const auto is_old = [&](const LwwSet::Stamps* stamps) {
    if (stamps == nullptr) return true;
    const Stamp used = std::max(stamps->added, stamps->removed);
    return used && used < limit;
  };
  std::vector<Term> names;
  for (const auto& [name, stamps] : sets.nodes.entries())
    if (is_old(&stamps) && is_old(sets.up.find(name))) names.push_back(name);
  for (const auto& [name, stamps] : sets.up.entries())
    if (is_old(&stamps) && !sets.nodes.contains(name)) names.push_back(name);
  return names;
}

std::vector<Term> Forgetting::look(const RingSets& ours, Time time) {
  looked_at_ = time.now;
  std::vector<Term> names = old_names(ours, time);
  std::erase_if(names, [&](const Term& name) {
    return ours.nodes.is_member(name) || ours.up.is_member(name);
  });
  return names;
}

void Forgetting::refuse_old(RingSets& theirs, const RingSets& ours, Time time) const {
  for (const Term& name : old_names(theirs, time))
    if (!ours.knows(name) && !theirs.up.is_member(name)) theirs.forget(name);
}

std::vector<Term> Forgetting::forgotten_by(const RingSets& theirs, const RingSets& ours,
                                           Time time) const {
  std::vector<Term> names = old_names(ours, time);
  std::erase_if(names,
                [&](const Term& name) { return theirs.knows(name) || ours.up.is_member(name); });
  return names;
}

}  // namespace supervisorring
