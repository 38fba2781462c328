// next_view(): the view that follows from the promises of its members. It is a pure function.
//
// Voters change by joint consensus (Ongaro and Ousterhout, "In Search of an Understandable
// Consensus Algorithm", section 6), one voter at a time. There is no log: the record with the
// highest stamp among the promises is the one to go on from, as in Paxos.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "ownership/view.h"

namespace supervisorring {

// What a member tells the leader who has asked it to take part in a view.
struct Promise {
  ViewNumber installed = ViewNumber::none;  // its last view, which it may know only from its disk
  // It has every write that was acknowledged from memory up to this view. none: it has restarted.
  ViewNumber complete = ViewNumber::none;
  std::optional<View> view;  // its last view, unless the leader has that or a later one
  Voters voters;
  std::vector<Seats> seats;
  bool retires = false;  // it leaves for good, and is not to be a voter
};

Term to_term(const Promise&);
Promise read_promise(const Term&);  // throws BadTerm

using Promises = std::map<Term, Promise, Precedes>;

struct ViewRules {
  bool quorum = false;                 // the policy
  NodeSet nodes;                       // all members of the ring, up or not, by gossip
  std::int64_t new_ring = 1;           // the identity of the ring, if this view founds it
  std::size_t cluster_size = 0;        // as expected by the user; 0: unknown
  ViewNumber last = ViewNumber::none;  // the leader's
  NodeSet synced;  // the members that have caught up in it, and have that on their disks
};

struct NextView {
  View view;
  std::vector<std::string> warnings;  // about guarantees that this view suspends
};

// Error: these members may not form a view. The text says what they wait for.
Result<NextView> next_view(ViewNumber, const Promises&, const ViewRules&);

// Returns the voters with one change toward those that are wanted, or the same set.
NodeSet next_voters(const NodeSet& voters, const NodeSet& staying, const NodeSet& retiring,
                    const NodeSet& nodes);

}  // namespace supervisorring
