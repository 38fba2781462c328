#include "placement/manager/placement_report.h"

#include <algorithm>

namespace supervisorring {

PlacementReport::Status PlacementReport::status() const {
  return {of_.starts.queued_count(),
          of_.starts.starting().size(),
          of_.holders.asks().size() + of_.starts.awaited_count(),
          of_.schedule.queued_count(),
          of_.source.size(),
          of_.target.size()};
}

std::string PlacementReport::doing(const Term& id) const {
  for (std::string what :
       {of_.source.doing(id), of_.target.doing(id), of_.holders.asks().doing(id)})
    if (!what.empty()) return what;
  if (of_.starts.is_starting(id)) return "starting";
  if (const Retries::Retry* const retry = of_.retries.find(id)) return retry->last.why;
  if (const Term* const holder = of_.holders.find(id)) return "held by " + to_text(*holder);
  const KnownChild* const child = of_.children.find(id);
  if (child != nullptr && child->is_queued()) return "waiting to start";
  if (of_.schedule.has_queued(id)) return "waiting to move";
  const bool in_doubt = of_.is_settled && !of_.holders.are_known() && !of_.children.view(id);
  return in_doubt ? "waiting for the members to agree on a view" : "";
}

std::vector<std::pair<Term, std::string>> PlacementReport::pending(std::size_t limit) const {
  std::vector<std::pair<Term, std::string>> out;
  const auto add = [&](const auto& ids) {
    for (const Term& id : ids) {
      if (out.size() == limit) return;
      out.emplace_back(id, doing(id));
    }
  };
  add(of_.source.ids());
  add(of_.retries.ids());
  add(of_.target.ids());
  add(of_.holders.asks().ids());
  add(of_.starts.awaited());
  return out;
}

std::vector<std::pair<Term, std::string>> PlacementReport::left_here(std::size_t limit) const {
  std::vector<std::pair<Term, std::string>> out;
  if (of_.children.local() == nullptr) return out;
  of_.children.local()->for_each([&](const Supervisor::View& view) {
    const Term& id = view.spec.id;
    if (out.size() >= limit || view.state == Supervisor::ChildState::down) return;
    const KnownChild* const child = of_.children.find(id);
    if (child != nullptr && child->is_owned_by(of_.members.self()) && !of_.is_leaving) return;
    out.emplace_back(
        id, child != nullptr && !child->has_position() ? "its id cannot be placed" : doing(id));
  });
  return out;
}

std::vector<Term> PlacementReport::stopped_for_handoff() const {
  std::vector<Term> ids;
  std::ranges::copy_if(of_.source.ids(), std::back_inserter(ids), [this](const Term& id) {
    return of_.source.has_stopped(id) && of_.source.holds(id);
  });
  return ids;
}

Result<PlacementReport::Explained> PlacementReport::explain(const Term& id, Instant now) const {
  if (of_.members.nobody()) return Error{"no member is up"};
  const auto key = of_.children.key_of(id);
  if (!key) return Error{key.error()};
  const Ring::Point point = of_.members.ring()->point_of(*key);
  Explained out{*key, point.digest, point.number, point.member};
  out.leaving.assign(of_.members.leaving().begin(), of_.members.leaving().end());
  if (of_.is_leaving && !of_.members.is_up(of_.members.self()))
    out.leaving.push_back(of_.members.self());
  for (const Term& node : of_.members.up()->members())
    if (!of_.members.owners()->has(node)) out.not_in_set.push_back(node);
  const KnownChild* const child = of_.children.find(id);
  out.named = child != nullptr && child->wanted;
  out.doing = doing(id);
  const Retries::Retry* const retry = of_.retries.find(id);
  if (retry != nullptr && !of_.source.contains(id))
    out.next_try = std::max(Duration::zero(), retry->at - now);
  return out;
}

std::unordered_map<Term, std::size_t> PlacementReport::moving_to(std::size_t limit) const {
  std::unordered_map<Term, std::size_t> counts;
  for (const Term& id : of_.source.ids()) ++counts[of_.source.target(id)];
  for (const Term& id : of_.schedule.queued_ids() | std::views::take(limit))
    if (const KnownChild* const child = of_.children.find(id);
        of_.children.belongs_elsewhere(child))
      ++counts[*child->owner];
  return counts;
}

std::vector<Term> PlacementReport::known_ids(std::size_t limit) const {
  std::vector<Term> ids;
  std::ranges::copy(of_.children.ids() | std::views::take(limit), std::back_inserter(ids));
  return ids;
}

}  // namespace supervisorring
