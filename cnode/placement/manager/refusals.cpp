#include "placement/manager/refusals.h"

#include <algorithm>
#include <utility>

namespace supervisorring {

std::optional<std::string> Refusals::hold_back(const Term& id, const Term& target, Instant now) {
  const auto found = members_.find(target);
  if (found == members_.end()) return std::nullopt;
  Member& member = found->second;
  if (member.refused.empty() || (member.has_started && !member.refused.contains(id)))
    return std::nullopt;

  if (member.on_trial || now < member.next_at || member.waiting.contains(id)) {
    member.waiting.try_emplace(id);
    return member.why;
  }
  member.on_trial = id;
  return std::nullopt;
}

void Refusals::conclude(const handoff::Outcome& outcome, Instant now) {
  Member& member = members_[outcome.target];
  const bool was_trial = member.on_trial == outcome.id;
  if (was_trial) member.on_trial.reset();

  if (!outcome.failure) {
    // Those that have only waited for a first success are let through by hold_back().
    if (!std::exchange(member.has_started, true))
      for (const auto& [id, nothing] : member.waiting) due_.push_back(id);
    if (was_trial) open(member);
    return;
  }
  if (!outcome.is_refused) return;

  // The refusals of one wave share their pause.
  if (was_trial || member.refused.empty()) {
    member.pause = std::clamp(2 * member.pause, kFirstPauseAfterRefusal, kLastPauseAfterRefusal);
    member.next_at = now + member.pause;
  }
  member.why = *outcome.failure;
  member.refused.insert(outcome.id);
}

void Refusals::open(Member& member) {
  for (const auto& [id, nothing] : member.waiting) due_.push_back(id);
  member.waiting.clear();
  member.refused.clear();
  member.pause = {};
}

void Refusals::forget(const Term& member) {
  if (auto entry = members_.extract(member)) open(entry.mapped());
}

std::vector<Term> Refusals::take_due(Instant now) {
  for (auto& [node, member] : members_) {
    if (member.waiting.empty() || member.on_trial || now < member.next_at) continue;
    due_.push_back(member.waiting.begin()->first);
    member.waiting.erase(member.waiting.begin());
  }
  return std::exchange(due_, {});
}

}  // namespace supervisorring
