#include "compat/replaced_members.h"

#include <algorithm>
#include <utility>

#include "member/nano_ring.h"

namespace supervisorring::compat {

Term ReplacedMembers::next(const Views& views, std::size_t cluster_size) const {
  if (settings_.partitions != PartitionPolicy::quorum || views.view() == nullptr ||
      settings_.nano_ring == nullptr)
    return {};
  const bool knows_size = settings_.cluster_size > 0 && settings_.nano_ring->looks_up();
  if (!knows_size && (has_replaced_one_ || !settings_.nano_ring->has_new_name())) return {};
  const auto counts = [&](const Term& node) {
    return settings_.has_database || views.voters().includes(node);
  };
  const bool has_surplus = std::cmp_greater(std::ranges::count_if(ring_.nodes(), counts),
                                            Voters{.cluster_size = cluster_size}.least());
  for (const Term& node : departures_.stopped())
    if (views.view()->find(node) == nullptr && peers_.find(node) == nullptr &&
        (has_surplus || !counts(node)))
      return node;
  return {};
}

void ReplacedMembers::remove_next(ProcessContext& context, const Views& views,
                                  std::size_t cluster_size) {
  const Term node = next(views, cluster_size);
  if (node.is_nil() || !ring_.settled() || !views.is_stable() || views.voters().changing()) return;
  has_replaced_one_ = true;
  settings_.nano_ring->remove_departed(context, node);
}

bool ReplacedMembers::awaits_removal(const Views& views, std::size_t cluster_size,
                                     const NodeSet& removed) const {
  if (settings_.nano_ring == nullptr || !settings_.nano_ring->has_new_name()) return false;
  return !next(views, cluster_size).is_nil() || std::ranges::any_of(removed, [&](const Term& node) {
    return views.voters().includes(node);
  });
}

}  // namespace supervisorring::compat
