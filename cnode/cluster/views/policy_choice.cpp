#include "cluster/views/policy_choice.h"

#include <algorithm>
#include <ranges>

namespace supervisorring {

namespace {

constexpr PartitionPolicy kKeepAll = PartitionPolicy::keep_all, kQuorum = PartitionPolicy::quorum;

bool any_other(const PolicyFacts& facts, const auto& holds) {
  return std::ranges::any_of(std::views::values(facts.others), holds);
}

bool is_wished(const PolicyFacts& facts, PartitionPolicy policy) {
  return facts.own.setting == policy ||
         any_other(facts, [policy](const auto& other) { return other.setting == policy; });
}

bool another_runs(const PolicyFacts& facts, PartitionPolicy policy) {
  return any_other(facts, [policy](const auto& other) { return other.policy == policy; });
}

bool is_majority(const PolicyFacts& facts, std::size_t of) {
  return 2 * (facts.others.size() + 1) > of;
}

// Other nodes that are set to `quorum` may be joining too, so only a running ring counts.
bool knows_ring_under_quorum(const PolicyFacts& facts) {
  return any_other(facts, [](const PolicyStance& other) {
    return other.policy == kQuorum && (other.is_founded || other.shares_view);
  });
}

bool begins_founding(const PolicyFacts& facts) {
  // Such a member runs under `keep_all` only because it has joined a ring that did.
  if (facts.own.setting == kQuorum) return has_founders(facts);
  if (facts.is_joining || saves_without_voters(facts)) return false;

  const bool is_wanted = facts.wants_to_save || is_wished(facts, kQuorum);
  return (facts.has_states || (is_wanted && facts.founds_itself)) && has_founders(facts);
}

bool takes_up_quorum(const PolicyFacts& facts) {
  if (facts.is_joining && another_runs(facts, kQuorum) &&
      (knows_ring_under_quorum(facts) || !another_runs(facts, kKeepAll)))
    return true;
  if (is_wished(facts, kKeepAll)) return false;
  // A minority would stop where the legacy libraries go on, and no view could give it voters.
  if (facts.is_beside_legacy && !is_wished(facts, kQuorum)) return false;
  return facts.is_ordered_to_found || knows_ring_under_quorum(facts) || begins_founding(facts);
}

bool gives_up_quorum(const PolicyFacts& facts) {
  if (!is_wished(facts, kKeepAll)) return false;

  const Voters& voters = facts.voters;
  const bool follows_voter =
      !is_wished(facts, kQuorum) && std::ranges::any_of(facts.others, [&](const auto& other) {
        return voters.includes(other.first) && other.second.policy == kKeepAll;
      });

  // No ring drops its voters while one of them is absent. So what such a voter finds under
  // `keep_all` at its return is another ring.
  const bool shares_votes = voters.includes(facts.self) && voters.current.size() > 1;
  if (facts.is_joining)
    return another_runs(facts, kKeepAll) && !knows_ring_under_quorum(facts) &&
           (!shares_votes || follows_voter);

  if (is_wished(facts, kQuorum)) return false;
  if (!voters.exist()) return is_majority(facts, facts.nodes);
  const auto is_up = [&](const Term& node) {
    return node == facts.self || facts.others.contains(node);
  };
  return follows_voter || (std::ranges::all_of(voters.current, is_up) &&
                           std::ranges::all_of(voters.previous, is_up));
}

}  // namespace

bool saves_without_voters(const PolicyFacts& facts) {
  return is_wished(facts, kKeepAll) || facts.follows_absent_beams;
}

bool has_founders(const PolicyFacts& facts) {
  // Without voters, the member that stopped last may have acknowledged writes by itself.
  if (facts.has_states && !facts.has_served && facts.others.size() + 1 < facts.nodes) return false;
  return is_majority(facts, std::max(facts.nodes, facts.cluster_size));
}

PartitionPolicy choose_policy(const PolicyFacts& facts) {
  if (facts.own.policy == kKeepAll) return takes_up_quorum(facts) ? kQuorum : kKeepAll;
  return gives_up_quorum(facts) ? kKeepAll : kQuorum;
}

}  // namespace supervisorring
