#include "cluster/gossip/ring_sets.h"

#include <algorithm>
#include <ranges>

namespace supervisorring {

namespace {

bool has_room_for(const LwwSet& ours, const LwwSet& theirs) {
  if (ours.names() + theirs.names() <= kMaxLwwNames) return true;
  const auto is_new = [&](const auto& entry) { return !ours.contains(entry.first); };
  const auto come = std::ranges::count_if(theirs.entries(), is_new);
  return ours.names() + static_cast<std::size_t>(come) <= kMaxLwwNames;
}

LwwSet known_of(const LwwSet& ours, const LwwSet& theirs) {
  return ours.only(std::ranges::to<std::vector>(std::views::keys(theirs.entries())));
}

// A remover whose clock is behind takes the next microsecond, so a departure leaves that one out.
std::chrono::microseconds least_departure_after(Stamp stamp) {
  if (!stamp) return {};
  const Timestamp at = *stamp;
  return std::chrono::seconds(at.mega * 1'000'000 + at.seconds) +
         std::chrono::microseconds(at.micro + 2);
}

}  // namespace

void RingSets::depart(const Term& name, std::chrono::microseconds wall) {
  for (const LwwSet::Stamps* const known : {nodes.find(name), up.find(name)})
    if (known) wall = std::max(wall, least_departure_after(std::max(known->added, known->removed)));
  nodes.remove(name, wall);
  up.remove(name, wall);
}

bool RingSets::has_departed(const Term& name) const {
  const LwwSet::Stamps *const node = nodes.find(name), *const as_up = up.find(name);
  return node && as_up && node->removed == as_up->removed &&
         node->removed >= Stamp(Timestamp::of_wall(least_departure_after(node->added)));
}

RingSets RingSets::known_of(const RingSets& theirs) const {
  return {supervisorring::known_of(nodes, theirs.nodes), supervisorring::known_of(up, theirs.up)};
}

bool RingSets::have_room_for(const RingSets& theirs) const {
  return has_room_for(nodes, theirs.nodes) && has_room_for(up, theirs.up);
}

}  // namespace supervisorring
