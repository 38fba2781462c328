#include "cluster/views/electorate.h"

#include <algorithm>
#include <utility>

#include "cluster/crdt/mutation.h"

namespace supervisorring {

namespace {

// Returns the value of Voters::tie_breaker.
Term senior_among(const NodeSet& voters, const NodeSet& beams, const View* last) {
  const auto rank = [&](const Term& node) {
    const View::Member* const member = last != nullptr ? last->find(node) : nullptr;
    return std::pair(!beams.contains(node),
                     member != nullptr ? member->since : ViewNumber{kMaxViewNumber});
  };
  const auto senior = std::ranges::min_element(voters, {}, rank);
  return senior == voters.begin() || voters.size() % 2 == 1 ? Term() : *senior;
}

}  // namespace

std::size_t votes_of_c_nodes(std::size_t beams, std::size_t cluster_size) {
  if (2 * beams <= cluster_size) return SIZE_MAX;
  if (beams < kDefaultLeastVoters) return beams;
  return cluster_size - std::min(cluster_size, beams);
}

bool Electorate::is(const Term& node, Kind kind) const {
  const auto found = members_.find(node);
  return found != members_.end() && found->second.kind == kind;
}

NodeSet Electorate::beams_among(const NodeSet& nodes) const {
  NodeSet beams;
  for (const Term& node : nodes) {
    if (is(node, Kind::under_keep_all) || mutated(Mutation::equal_votes)) return {};
    if (is(node, Kind::beam)) beams.insert(beams.end(), node);
  }
  return beams;
}

Voters Electorate::voters_among(const NodeSet& nodes, const View* last) const {
  const NodeSet beams = beams_among(nodes);
  Voters voters{.current = beams};
  for (const auto& [node, member] : members_)
    if (nodes.contains(node))
      voters.cluster_size = std::max(voters.cluster_size, member.cluster_size);
  const std::size_t votes = votes_of_c_nodes(beams.size(), voters.least());
  for (const Term& node : nodes)
    if (voters.current.size() - beams.size() < votes) voters.current.insert(node);
  voters.tie_breaker = senior_among(voters.current, beams, last);
  return voters;
}

}  // namespace supervisorring
