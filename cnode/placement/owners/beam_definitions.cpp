#include "placement/owners/beam_definitions.h"

#include <algorithm>
#include <utility>

namespace supervisorring {

bool BeamDefinition::operator==(const BeamDefinition& other) const {
  return module == other.module && handlers == other.handlers &&
         to_term(flags) == to_term(other.flags) && children.differences(other.children).empty();
}

void BeamDefinitions::begin_with(Shared definition, Origin origin) {
  current_ = std::move(definition);
  overrides_legacy_ = origin == Origin::init_call;
}

void BeamDefinitions::record(const Term& node, Shared definition, Origin origin) {
  if (definition && origin == Origin::legacy_member && overrides_legacy_ && !overridden_)
    overridden_ = definition;

  const auto is_same = [&](const Shared& known) {
    return definition && known && *known == *definition;
  };
  if (is_same(current_) || is_same(overridden_)) {
    by_node_[node] = current_;
    return;
  }
  const auto twin =
      std::ranges::find_if(by_node_, [&](const auto& each) { return is_same(each.second); });
  by_node_[node] = twin == by_node_.end() ? definition : twin->second;
}

std::optional<Term> BeamDefinitions::follow() {
  std::optional<Term> source;
  for (const auto& [node, definition] : by_node_) {
    if (!definition) continue;
    if (definition == current_) return std::nullopt;
    if (!source) source = node;
  }
  if (!source) return std::nullopt;

  current_ = of(*source);
  overrides_legacy_ = false;
  overridden_.reset();
  return source;
}

BeamDefinitions::Shared BeamDefinitions::of(const Term& node) const {
  const auto found = by_node_.find(node);
  return found == by_node_.end() ? nullptr : found->second;
}

std::vector<Term> BeamDefinitions::handler_nodes(const Term& named) const {
  std::vector<Term> nodes;
  for (const auto& [node, definition] : by_node_)
    if (definition && current_ && definition->handlers == current_->handlers)
      nodes.insert(node == named ? nodes.begin() : nodes.end(), node);

  if (nodes.empty() && named.is_atom()) nodes.push_back(named);
  return nodes;
}

}  // namespace supervisorring
