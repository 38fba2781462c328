// Links: turns a partial partition into a clean one, for which the views have their rules.
//
// Gossip counts a member as up if anybody reaches it, but the members of a view must all reach each
// other. So each member probes those that are silent. It is in one of two states:
//
//   quiet   Nobody is known to miss a member. Only probes are sent.
//   alert   At each tick it tells all whom it hears, and relays the reports that they cannot get.
//
// From these reports all members compute the same connected_set(), and treat the rest as down.
//
// Invariants:
//   - Only a member that reports is left out. One that is dead or hangs is left to gossip.
//   - Time is counted in ticks, so a pause of this member makes nobody look silent.
//   - No data depends on it: members that disagree can only delay a view.
//
// This is a sans-IO state machine.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "cluster/gossip/partition.h"
#include "cluster/views/connected_set.h"

namespace supervisorring {

class Links {
 public:
  // An alert costs each member the square of this number in names, twice a second.
  static constexpr std::size_t kMaxMembers = 64;

  struct Send {
    Term node, message;
  };

  explicit Links(Term self) : self_(std::move(self)) {}

  // Any message of that member has arrived since the last tick.
  void heard(const Term& node);
  // Gossip has counted the member as up since the last tick, if only for a moment.
  void is_up(const Term& node);
  // Returns the answer, if one is due. Throws BadTerm.
  std::optional<Term> received(const Term& node, const Term& message);
  // Call it twice a second.
  std::vector<Send> tick(Fitness);
  // Returns what a member that has just connected has to be told.
  std::optional<Term> greeting(const Term& node) const;

  const LinkReports& reports() const { return reports_; }
  const Exclusion& exclusion() const { return exclusion_; }
  // Returns the links because of which members are left out.
  const std::vector<BrokenLink>& broken() const { return broken_; }

 private:
  struct Contact {
    int silent_ticks = 0;
    int ticks_down = 0;
    bool has_spoken = false, is_missed = false;
  };

  bool is_alert() const;
  void forget_report(const Term& node);
  LinkReport count_silence();
  Term reports_for(const Term& node) const;
  void choose();
  void update_exclusion();

  Term self_;
  std::map<Term, Contact, Precedes> contacts_;
  LinkReports reports_;                 // From the first tick on, it has this member's own.
  std::map<Term, int, Precedes> ages_;  // It has the ticks since each report was made.
  NodeSet left_out_, proposed_;
  int ticks_proposed_ = 0;
  std::vector<BrokenLink> broken_;
  Exclusion exclusion_;
};

}  // namespace supervisorring
