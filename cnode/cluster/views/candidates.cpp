#include "cluster/views/candidates.h"

#include "cluster/crdt/mutation.h"

namespace supervisorring {

std::vector<Term> ViewCandidates::update(const NodeSet& up, const NodeSet& reachable,
                                         const View* view) {
  const auto lingers = [&](const Term& node) {
    return node != self_ && view && (view->find(node) || returning_.contains(node)) &&
           !up.contains(node) && reachable.contains(node) && !departed_.contains(node) &&
           !mutated(Mutation::no_probe);
  };
  std::erase_if(departed_,
                [&](const Term& node) { return !up.contains(node) && !reachable.contains(node); });
  std::erase_if(returning_, [&](const Term& node) { return !lingers(node) || view->find(node); });
  std::erase_if(unanswered_, [&](const auto& each) { return !lingers(each.first); });
  std::vector<Term> to_probe;
  if (view)
    for (const View::Member& member : view->members)
      if (lingers(member.node) && unanswered_.try_emplace(member.node, 0).second)
        to_probe.push_back(member.node);
  for (const Term& node : returning_)
    if (unanswered_.try_emplace(node, 0).second) to_probe.push_back(node);

  nodes_ = up;
  nodes_.insert(self_);
  for (const Term& node : departed_) nodes_.erase(node);
  for (const auto& [node, probes] : unanswered_)
    if (probes < kMaxUnansweredProbes) nodes_.insert(node);
  return to_probe;
}

std::vector<Term> ViewCandidates::tick() {
  std::vector<Term> to_probe;
  for (auto& [node, probes] : unanswered_) {
    if (probes < kMaxUnansweredProbes && ++probes == kMaxUnansweredProbes) nodes_.erase(node);
    to_probe.push_back(node);
  }
  return to_probe;
}

void ViewCandidates::answered(const Term& node) {
  const auto probes = unanswered_.find(node);
  if (probes == unanswered_.end()) return;
  probes->second = 0;
  nodes_.insert(node);
}

}  // namespace supervisorring
