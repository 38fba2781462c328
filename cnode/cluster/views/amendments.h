// Amendments: which supervisors a view concerns.
//
// A view is an amendment if it has the members of the view before, and none of them has any news
// except that some supervisors have started, stopped or changed their weight. Its messages list
// only those supervisors, and the others go on as in the view before. Every other view is a base,
// which concerns all supervisors. The stores treat both kinds alike.
//
// Invariants:
//   - All members of a view agree on number_for() of each supervisor.
//   - A change stays pending until a view is installed that this member promised after the change.
#pragma once

#include <map>
#include <vector>

#include "cluster/views/view.h"

namespace supervisorring {

class Amendments {
 public:
  // `promised` is the last view that this member has promised.
  void change(const Term& supervisor, ViewNumber promised) { pending_[supervisor] = promised; }
  void change_all(ViewNumber promised) { all_changed_after_ = promised; }
  void installed(ViewNumber, const ViewScope&);

  // Returns the supervisors that the next view has to concern.
  ViewScope pending() const;
  // Returns the last view that has concerned the supervisor.
  ViewNumber number_for(const Term& supervisor) const;

 private:
  ViewNumber base_ = ViewNumber::none;
  std::map<Term, ViewNumber, Precedes> amended_;
  ViewNumber all_changed_after_ = ViewNumber::none;
  std::map<Term, ViewNumber, Precedes> pending_;
};

void widen(ViewScope&, const ViewScope& other);

// These functions take and return weights in the order of their supervisors' names.
SupervisorSet differences(const std::vector<RingWeight>&, const std::vector<RingWeight>&);
std::vector<RingWeight> weights_within(const std::vector<RingWeight>&, const ViewScope&);
// Replaces the weights of the `changed` supervisors. One that `changes` lacks is removed.
std::vector<RingWeight> amend(std::vector<RingWeight>, const SupervisorSet& changed,
                              const std::vector<RingWeight>& changes);

// Returns a copy that has the weights of these supervisors only.
View view_within(const View&, const SupervisorSet&);

}  // namespace supervisorring
