#include "placement/membership/electorate_topic.h"

#include <algorithm>

namespace supervisorring {

void ElectorateTopic::started(const ProcessContext& context) {
  using enum Electorate::Kind;
  const bool is_beam = settings_.host->kind() == MemberKind::beam;
  electorate_.set(context.node_name(), {is_beam ? beam : c_node, settings_.cluster_size()});
}

std::optional<Term::Pair> ElectorateTopic::entry() const {
  if (settings_.partitions != PartitionPolicy::quorum) return std::nullopt;
  return Term::Pair{atom("cluster_size"), Term::unsigned_integer(settings_.cluster_size())};
}

Result<bool> ElectorateTopic::on_hello(ProcessContext&, const Term& node, const Term& entries) {
  using enum Electorate::Kind;
  if (settings_.partitions != PartitionPolicy::quorum) return true;
  electorate_.set(node, {under_keep_all});
  try {
    if (const Term* const size = entries.find("cluster_size"))
      electorate_.set(
          node, {peers_.connected.at(node).is_beam() ? beam : c_node, read_cluster_size(*size)});
  } catch (const BadTerm& error) { return Error{std::string("cluster_size: ") + error.what()}; }
  return true;
}

void ElectorateTopic::tick(ProcessContext&) {
  electorate_.forget_if([this](const Term& node) {
    return node != peers_.ring.self() && peers_.find(node) == nullptr &&
           !std::ranges::binary_search(peers_.ring.nodes(), node, precedes);
  });
}

}  // namespace supervisorring
