// WhoRunsIt: before a child that became ours is started afresh, the other members are asked whether
// they run it. Then its state is on the way.
//
// begin() asks, send() sends what has been asked since the last time. answered(), lost() and
// timeout() give the children that nobody runs: they may be started. A child that arrives is
// erased.
#pragma once

#include <ranges>

#include "placement/manager/child_effects.h"
#include "placement/manager/members_view.h"

namespace supervisorring {

inline constexpr Duration kWhoRunsItTimeout = std::chrono::seconds(2);
// Of a member that is connected and not up
inline constexpr Duration kWhoRunsItOffTheRing = std::chrono::milliseconds(500);
// After the first `here`; then twice as long each time, up to the time-out
inline constexpr Duration kAskAgain = std::chrono::milliseconds(100);
inline constexpr int kMaxUnansweredAsks = 3;
// Members that join while another goes hear of each other by then
inline constexpr Duration kOthersComeToLight = std::chrono::milliseconds(1500);
inline constexpr int kMaxAskRounds = 3;

class WhoRunsIt {
 public:
  WhoRunsIt(const MembersView& members, ChildEffects& effects)
      : members_(members), effects_(effects) {}

  // `owner_before`: nullopt when any member may have it. False: there is nobody to ask.
  bool begin(const Term& id, const std::optional<Term>& owner_before, Instant now);
  void send();
  std::vector<Term> answered(const Term& node, const PeerAnswer& answer, Instant now);
  std::vector<Term> lost(const Term& node, Instant now);
  std::vector<Term> timeout(Instant now);
  void leaves(const Term& node);
  void back(const Term& node);  // the connection to it had closed: it is asked again

  bool contains(const Term& id) const { return asks_.contains(id); }
  bool erase(const Term& id) { return asks_.erase(id) > 0; }
  void clear() { asks_.clear(), to_send_.clear(); }
  std::size_t size() const { return asks_.size(); }
  auto ids() const { return std::views::keys(asks_); }
  std::string doing(const Term& id) const;  // for people; empty: nothing

 private:
  struct Ask {
    // Members that have not said `not here`; empty: the next round begins at again_at
    std::vector<Term> from;
    std::vector<Term> asked;     // in this round
    Duration pause = kAskAgain;  // after the next `here`
    int unanswered = 0;
    int rounds = 1;
    std::vector<Term> leaving;  // of those that were asked
    // Before it answered: it may have handed the child to a member that is not known here yet
    bool one_has_left = false;
    Instant again_at;
  };
  std::vector<Term> who_may_run_it(const std::optional<Term>& owner_before) const;
  bool nobody_runs(const Term& id, Instant now);
  void ask_others(Ask&, Instant now);
  void ask_them(const Term& id, const Ask&);

  const MembersView& members_;
  ChildEffects& effects_;
  OrderedTable<Term, Ask> asks_;
  OrderedTable<Term, std::vector<Term>> to_send_;  // by member
};

}  // namespace supervisorring
