// Refusals: when a plain child may be offered again to a member on which a start has failed.
//
// A child that stops first is restarted by each attempt. So the children that a member has refused
// take turns, with a pause that doubles. So do all others while that member has started none.
//
//   open -> pausing    The member has refused a child.
//   pausing -> trying  The pause is over, and the child that has waited longest is offered.
//   trying -> pausing  That has failed too.
//   trying -> open     It has succeeded, or the member has restarted. All that wait are due.
#pragma once

#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "otp/util/ordered_table.h"
#include "placement/handoff/source.h"

namespace supervisorring {

inline constexpr Duration kFirstPauseAfterRefusal = std::chrono::seconds(1);
inline constexpr Duration kLastPauseAfterRefusal = std::chrono::minutes(1);

class Refusals {
 public:
  // Returns nullopt if the child may be offered now. Otherwise it returns the last refusal, and
  // take_due() returns the child later.
  std::optional<std::string> hold_back(const Term& id, const Term& target, Instant now);
  // Call it for every move of a plain child to another member.
  void conclude(const handoff::Outcome&, Instant now);
  void forget(const Term& member);
  std::vector<Term> take_due(Instant now);

 private:
  struct Member {
    bool has_started = false;               // a child that this member has offered
    std::unordered_set<Term> refused = {};  // It is empty in the state `open`.
    std::string why = {};
    Duration pause = {};
    Instant next_at = {};
    std::optional<Term> on_trial = {};
    OrderedTable<Term, std::monostate> waiting = {};
  };

  void open(Member&);

  std::unordered_map<Term, Member> members_;
  std::vector<Term> due_;
};

}  // namespace supervisorring
