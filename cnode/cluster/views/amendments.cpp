#include "cluster/views/amendments.h"

#include <algorithm>
#include <ranges>
#include <tuple>

namespace supervisorring {

void Amendments::installed(ViewNumber number, const ViewScope& scope) {
  std::erase_if(pending_, [number](const auto& each) { return each.second < number; });
  if (scope) {
    for (const Term& supervisor : *scope) amended_[supervisor] = number;
  } else {
    base_ = number;
    amended_.clear();
  }
}

ViewScope Amendments::pending() const {
  if (all_changed_after_ >= base_) return kAllSupervisors;
  return std::ranges::to<SupervisorSet>(std::views::keys(pending_));
}

ViewNumber Amendments::number_for(const Term& supervisor) const {
  const auto amended = amended_.find(supervisor);
  return amended == amended_.end() ? base_ : amended->second;
}

void widen(ViewScope& scope, const ViewScope& other) {
  if (scope && other) scope->insert(other->begin(), other->end());
  else scope = kAllSupervisors;
}

SupervisorSet differences(const std::vector<RingWeight>& one,
                          const std::vector<RingWeight>& other) {
  SupervisorSet supervisors;
  auto left = one.begin(), right = other.begin();
  for (;;) {
    std::tie(left, right) = std::mismatch(left, one.end(), right, other.end());
    if (left == one.end() && right == other.end()) return supervisors;
    const bool is_left_first =
        right == other.end() || (left != one.end() && left->name() < right->name());
    supervisors.insert((is_left_first ? left++ : right++)->supervisor);
  }
}

std::vector<RingWeight> weights_within(const std::vector<RingWeight>& weights,
                                       const ViewScope& scope) {
  if (!scope) return weights;
  std::vector<RingWeight> within;
  for (const Term& supervisor : *scope)
    if (const RingWeight* const weight = find_weight(weights, supervisor))
      within.push_back(*weight);
  return within;
}

std::vector<RingWeight> amend(std::vector<RingWeight> weights, const SupervisorSet& changed,
                              const std::vector<RingWeight>& changes) {
  for (const Term& supervisor : changed) {
    auto place = std::ranges::lower_bound(weights, supervisor.atom_name(), {}, &RingWeight::name);
    if (place != weights.end() && place->supervisor == supervisor) place = weights.erase(place);
    if (const RingWeight* const weight = find_weight(changes, supervisor))
      weights.insert(place, *weight);
  }
  return weights;
}

View view_within(const View& view, const SupervisorSet& supervisors) {
  View within{view.number, {}, view.voters};
  for (const auto& [node, since, weights] : view.members)
    within.members.push_back({node, since, weights_within(weights, supervisors)});
  return within;
}

}  // namespace supervisorring
