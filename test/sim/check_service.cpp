#include "check_service.h"

#include <algorithm>

namespace supervisorring::sim {
namespace {

NodeSet nodes_named(const Names& names) {
  NodeSet nodes;
  for (const std::string& name : names) nodes.insert(atom(name));
  return nodes;
}

bool is_fully_connected(const LastingFault& fault, const Names& names) {
  return std::ranges::all_of(names, [&](const std::string& a) {
    return std::ranges::all_of(names, [&](const std::string& b) { return fault.are_linked(a, b); });
  });
}

}  // namespace

std::optional<std::string> check_service(const LastingFault& fault, const Names& ready) {
  const std::string seen = to_text(to_term(nodes_named(ready))) + " are ready";
  if (!is_fully_connected(fault, ready)) return seen + ", and do not all reach each other";
  if (fault.voters.has_quorum(nodes_named(ready))) return std::nullopt;
  const auto is_current = [&](const std::string& name) { return fault.current.contains(name); };
  for (unsigned subset = 1; subset < 1U << fault.sound.size(); ++subset) {
    Names names;
    for (std::size_t i = 0; i < fault.sound.size(); ++i)
      if ((subset >> i & 1U) != 0) names.insert(fault.sound[i]);
    if (fault.has_bad_disk && !fault.voters.has_strict_majority(nodes_named(names))) continue;
    if (fault.voters.has_quorum(nodes_named(names)) && is_fully_connected(fault, names) &&
        std::ranges::any_of(names, is_current))
      return "only " + seen + ", although " + to_text(to_term(nodes_named(names))) + " could serve";
  }
  return std::nullopt;
}

}  // namespace supervisorring::sim
