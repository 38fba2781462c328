#include "placement/manager/ring_plan.h"

namespace supervisorring {

Result<std::shared_ptr<const Ring>> changed_ring(std::shared_ptr<const Ring> ring,
                                                 std::span<const MemberChange> changes) {
  for (const MemberChange& change : changes) {
    if (change.with == ring->has(change.node))
      return Error{to_text(change.node, 300) + (change.with ? " is up already" : " is not up")};
    ring = change.with ? ring->with(change.node) : ring->without(change.node);
  }
  if (ring->empty()) return Error{"no member would be left"};
  return ring;
}

void MovesPlan::add(const Term& id, const Digest& place) {
  const auto owner = [&](const Ring& ring) {
    return ring.empty() ? atom("none") : ring.owner(place);
  };
  ++plan_.children;
  const Term from = owner(*before_), to = owner(*after_);
  if (from == to) return;
  ++plan_.moves;
  PlannedMoves& moves = between_[{std::string(from.atom_name()), std::string(to.atom_name())}];
  moves.from = from, moves.to = to;
  if (++moves.count <= ids_limit_) moves.ids.push_back(id);
}

SupervisorPlan MovesPlan::take() {
  for (auto& [names, moves] : between_) plan_.moves_between.push_back(std::move(moves));
  return std::move(plan_);
}

}  // namespace supervisorring
