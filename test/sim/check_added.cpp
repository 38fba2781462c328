#include "check_added.h"

#include "describe.h"

namespace supervisorring::sim {

std::optional<std::string> check_added(const SimCluster& cluster, const Ledger& ledger) {
  for (const auto& [id, child] : ledger.added) {
    std::size_t copies = 0;
    std::string where;
    for (const std::string& name : cluster.running()) {
      const std::size_t here = cluster.copies(name).count(id);
      copies += here;
      if (here > 0) where += " " + short_name(name);
    }
    if (copies > 1) return id + " runs on" + where;
    if (copies > 0 && !cluster.anybody_knows(id, SimDisk::Knows::child))
      return id + " runs on" + where + " and is in no list";
    if (copies > 0 && child.state == AddedChild::State::deleted && !child.lost)
      return id + " runs on" + where + "; its deletion was acknowledged";
  }
  return std::nullopt;
}

}  // namespace supervisorring::sim
