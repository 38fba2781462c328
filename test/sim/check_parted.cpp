#include "check_parted.h"

#include <algorithm>

#include "describe.h"

namespace supervisorring::sim {
namespace {

bool may_run(const std::vector<std::string>& side, const Voters& voters) {
  const auto votes = std::ranges::count_if(
      side, [&](const std::string& name) { return voters.current.contains(atom(name)); });
  if (2 * votes != std::ssize(voters.current)) return 2 * votes > std::ssize(voters.current);
  const Term& tie = voters.tie_breaker.is_nil() ? *voters.current.begin() : voters.tie_breaker;
  return std::ranges::count(side, tie.atom_name()) > 0;
}

}  // namespace

std::optional<std::string> check_parted(const SimCluster& cluster,
                                        const std::vector<std::string> (&sides)[2],
                                        const Voters& voters) {
  for (const int side : {0, 1}) {
    const bool runs = !voters.exist() || may_run(sides[side], voters);
    for (const std::string& id : cluster.ids()) {
      std::size_t copies = 0;
      std::string where;
      for (const std::string& name : sides[side]) {
        const std::size_t here = cluster.copies(name).count(id);
        copies += here;
        if (here > 0) where += " " + short_name(name);
      }
      if (copies == (runs ? 1u : 0u)) continue;
      std::string members;
      for (const std::string& name : sides[side]) members += " " + short_name(name);
      return id + " runs " + std::to_string(copies) + " times on the side" + members +
             (copies > 0 ? " (on" + where + ")" : "") + "; expected " +
             (runs ? "once" : "never, it is a minority");
    }
  }
  return std::nullopt;
}

}  // namespace supervisorring::sim
