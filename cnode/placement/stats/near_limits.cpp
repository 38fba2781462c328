#include "placement/stats/near_limits.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "storage/interface/types.h"

namespace supervisorring {
namespace {

constexpr std::uint64_t kNearPercent = 75;
constexpr std::size_t kMaxNearIds = 1'000, kNamedNearIds = 5;
constexpr Duration kBetweenLimitWarnings = std::chrono::seconds(5);

}  // namespace

void NearLimits::state_saved(const Term& id, const Term& part, std::size_t bytes, Instant now) {
  const std::uint64_t percent = 100 * bytes / store::kMaxValueBytes;
  // Nearly all saves end here.
  if (percent < kNearPercent && by_id_.empty()) return;
  note(id, {tuple(atom("state"), part), "state", percent, now});
}

void NearLimits::rows_reported(const Term& id, const Term& what, std::uint64_t percent,
                               Instant now) {
  note(id, {atom("rows"), to_text(what, 100), percent, now});
}

void NearLimits::note(const Term& id, Usage usage) {
  std::vector<Usage> usages;
  if (const auto known = by_id_.find(id); known != by_id_.end()) {
    for (Usage& each : known->second) {
      if (!each.is_current(usage.at)) continue;
      if (each.subject != usage.subject) usages.push_back(std::move(each));
      else usage.is_logged = each.is_logged && each.what == usage.what;
    }
    by_id_.erase(id);
  }

  if (usage.percent >= kNearPercent) usages.push_back(std::move(usage));
  if (usages.empty()) return;
  if (by_id_.size() == kMaxNearIds) by_id_.erase(by_id_.begin());
  by_id_.try_emplace(id, std::move(usages));
}

std::string NearLimits::Usage::text(const Term& id) const {
  std::string words = what;
  std::ranges::replace(words, '_', ' ');
  return to_text(id, 100) + " has reached " + std::to_string(percent) + "% of the limit on its " +
         words;
}

std::vector<std::string> NearLimits::take_warnings(Instant now) {
  std::vector<std::string> lines;
  if (now < quiet_until_) return lines;

  for (auto& [id, usages] : by_id_)
    for (Usage& usage : usages)
      if (lines.size() < kNamedNearIds && !std::exchange(usage.is_logged, true))
        lines.push_back(usage.text(id));
  if (!lines.empty()) quiet_until_ = now + kBetweenLimitWarnings;
  return lines;
}

Term NearLimits::figures(Instant now) const {
  std::multimap<std::uint64_t, std::pair<const Term*, const Usage*>, std::greater<>> ranked;
  for (const auto& [id, usages] : by_id_)
    for (const Usage& usage : usages)
      if (usage.is_current(now)) ranked.emplace(usage.percent, std::pair(&id, &usage));

  std::vector<Term> listed;
  for (const auto& [percent, entry] : ranked) {
    if (listed.size() == kNamedNearIds) break;
    const auto& [id, usage] = entry;
    listed.push_back(Term::map({{atom("id"), binary(to_text(*id, 100))},
                                {atom("what"), atom(usage->what)},
                                {atom("percent"), Term::unsigned_integer(percent)},
                                {atom("text"), binary(usage->text(*id))}}));
  }
  return Term::list(std::move(listed));
}

}  // namespace supervisorring
