#include "cluster/views/policy_choice.h"

#include <algorithm>
#include <ranges>

namespace supervisorring {

namespace {

bool is_wished(const PolicyFacts& facts, PartitionPolicy policy) {
  return facts.own.setting == policy ||
         std::ranges::any_of(std::views::values(facts.others),
                             [policy](const auto& other) { return other.setting == policy; });
}

bool another_runs(const PolicyFacts& facts, PartitionPolicy policy) {
  return std::ranges::any_of(std::views::values(facts.others),
                             [policy](const auto& other) { return other.policy == policy; });
}

bool is_majority(const PolicyFacts& facts, std::size_t of) {
  return 2 * (facts.others.size() + 1) > of;
}

bool takes_up_quorum(const PolicyFacts& facts) {
  const bool is_opposed = is_wished(facts, PartitionPolicy::keep_all);
  if (another_runs(facts, PartitionPolicy::quorum)) return facts.is_joining || !is_opposed;

  // The first to change has to be able to found the cluster.
  return facts.own.setting == PartitionPolicy::quorum && !is_opposed &&
         is_majority(facts, std::max(facts.nodes, facts.cluster_size));
}

bool gives_up_quorum(const PolicyFacts& facts) {
  using enum PartitionPolicy;
  if (!is_wished(facts, keep_all)) return false;

  const Voters& voters = facts.voters;
  const bool follows_voter =
      !is_wished(facts, quorum) && std::ranges::any_of(facts.others, [&](const auto& other) {
        return voters.includes(other.first) && other.second.policy == keep_all;
      });

  // No ring drops its voters while one of them is absent. So what such a voter finds under
  // `keep_all` at its return is another ring.
  const bool shares_votes = voters.includes(facts.self) && voters.current.size() > 1;
  if (facts.is_joining)
    return !facts.others.empty() && !another_runs(facts, quorum) &&
           (!shares_votes || follows_voter);

  if (is_wished(facts, quorum)) return false;
  if (!voters.exist()) return is_majority(facts, facts.nodes);
  const auto is_up = [&](const Term& node) {
    return node == facts.self || facts.others.contains(node);
  };
  return follows_voter || (std::ranges::all_of(voters.current, is_up) &&
                           std::ranges::all_of(voters.previous, is_up));
}

}  // namespace

PartitionPolicy choose_policy(const PolicyFacts& facts) {
  using enum PartitionPolicy;
  if (facts.own.policy == keep_all) return takes_up_quorum(facts) ? quorum : keep_all;
  return gives_up_quorum(facts) ? keep_all : quorum;
}

}  // namespace supervisorring
