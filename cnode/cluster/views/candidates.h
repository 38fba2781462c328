// ViewCandidates: the members that belong in the next view, as this member sees it.
//
// These are the members that gossip counts as up. A member of the current view that is not up any
// more may only be leaving, so it is probed, and stays a candidate for as long as it answers.
// Probes are counted and not timed, so a pause of this member makes nobody look silent.
#pragma once

#include <map>
#include <vector>

#include "cluster/views/view.h"

namespace supervisorring {

class ViewCandidates {
 public:
  // With a tick of 250 ms, a silent member is dropped after 500 to 750 ms.
  static constexpr int kMaxUnansweredProbes = 3;

  explicit ViewCandidates(Term self) : self_(std::move(self)) {}

  // Returns the members that have to be probed now.
  std::vector<Term> update(const NodeSet& up, const NodeSet& reachable, const View* view);
  std::vector<Term> tick();

  void answered(const Term& node);
  // The member is not up and has children to hand off, so it is probed even outside the view.
  void hands_off(const Term& node) { returning_.insert(node); }
  // The member has left. It is no candidate until it is connected anew.
  void said_goodbye(const Term& node) {
    departed_.insert(node);
    nodes_.erase(node);
  }
  void reconnected(const Term& node) { departed_.erase(node); }

  const NodeSet& nodes() const { return nodes_; }  // this member is always among them
  const Term& leader() const { return *nodes_.begin(); }
  bool has_departed(const Term& node) const { return departed_.contains(node); }
  bool probing() const { return !unanswered_.empty(); }

 private:
  const Term self_;
  NodeSet nodes_{self_};
  NodeSet departed_, returning_;
  std::map<Term, int, Precedes> unanswered_;  // for each member of the view that is not up
};

}  // namespace supervisorring
