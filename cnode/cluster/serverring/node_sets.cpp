#include "cluster/serverring/node_sets.h"

#include "cluster/serverring/limits.h"

namespace supervisorring::serverring {

bool holds(const Term& set, const Term& element) {
  return set.at("entries").find(element) != nullptr;
}

Vclock clock_of(const Term& payload) {
  const Term* clock = payload.find("vclock");
  return clock == nullptr ? Vclock() : Vclock(*clock);
}

Result<bool> check_nodes(const Term& set) {
  if (const auto good = crdt::check(set); !good) return good;
  const Term* entries = set.find("entries");
  if (!(set.at("__struct__") == crdt::set().at("__struct__")) || entries->size() > kMaxNodes)
    return Error{"expected a set of nodes"};
  for (const auto& [node, dots] : entries->pairs())
    if (!node.is_atom()) return Error{"expected a node, got " + to_text(node, 100)};
  return true;
}

}  // namespace supervisorring::serverring
