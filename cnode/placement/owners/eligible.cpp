#include "placement/owners/eligible.h"

#include <algorithm>

namespace supervisorring {

namespace {

bool in(const OwnerSet& set, const MemberFacts& member) {
  switch (set.kind) {
    case OwnerSet::Kind::all: return true;
    case OwnerSet::Kind::listed: return std::ranges::count(set.nodes, member.node) > 0;
    case OwnerSet::Kind::native: return member.kind == MemberKind::native;
    case OwnerSet::Kind::beam: return member.kind == MemberKind::beam;
  }
  return true;
}

void choose_set(std::span<const MemberFacts> facts, Eligible& out) {
  bool any_set = false, differ = false;
  for (const MemberFacts& each : facts) {
    if (each.places_by_all) out.by_all.push_back(each.node);
    any_set = any_set || each.lacks_it;
    if (!each.says) continue;
    any_set = any_set || !each.says->is_all();
    out.differ.push_back(each);
    differ = differ || *each.says != *out.differ.front().says;
  }
  if (!any_set) out.by_all.clear();
  else if (out.by_all.empty() && !out.differ.empty()) out.set = *out.differ.front().says;
  if (!differ) out.differ.clear();
}

}  // namespace

Eligible eligible(std::span<const MemberFacts> facts) {
  Eligible out;
  choose_set(facts, out);
  const bool all_ours = std::ranges::all_of(facts, &MemberFacts::is_ours);
  const auto owns = [&](const MemberFacts& each) { return each.up && !(each.drained && all_ours); };
  const bool anybody_stays = std::ranges::any_of(
      facts, [&](const MemberFacts& each) { return owns(each) && !each.leaving; });
  const auto runs_it = [&](const MemberFacts& each) {
    return in(out.set, each) && !(each.lacks_it && out.by_all.empty());
  };
  const auto is_fit = [&](const MemberFacts& each) {
    return owns(each) && !(each.lacks_code && all_ours);
  };
  const bool an_owner_stays = std::ranges::any_of(facts, [&](const MemberFacts& each) {
    return is_fit(each) && !each.leaving && runs_it(each);
  });
  for (const MemberFacts& each : facts) {
    if (!each.up) continue;
    if (!owns(each) && anybody_stays) out.drained.push_back(each.node);
    if (runs_it(each) && (is_fit(each) || !an_owner_stays))
      out.members.insert(out.members.end(), all_ours ? each.weight : 1, each.node);
  }
  return out;
}

}  // namespace supervisorring
