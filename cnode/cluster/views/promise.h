// Promise: what a member tells the leader who has asked it to take part in a view.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "cluster/views/view.h"

namespace supervisorring {

// What a member says to a view in which nobody knows any voters. The last in this list prevails.
enum class Founding : std::uint8_t {
  allowed,
  manual,     // it waits for an operator
  forbidden,  // it has heard of voters
  resumed,    // its cluster exists, and has run without voters
  ordered,    // by an operator. It also lets copies of the voters begin a cluster
};

enum class Stopping : std::uint8_t {
  no,
  gracefully,   // by SIGTERM, System.stop or leave
  after_fault,  // It hands its children off, but nobody has asked for the stop.
};

struct Promise {
  ViewNumber installed = ViewNumber::none;  // its last view, which it may know only from its disk
  // It has every write that was acknowledged from memory up to this view. none: it has restarted.
  ViewNumber complete = ViewNumber::none;
  std::optional<View> view;  // its last view without weights, unless the leader has that
  Voters voters;
  std::vector<RingWeight> weights;
  bool retires = false;  // it leaves for good, and is not to be a voter

  // Without a replica id, as in a ring without voters, a promise lacks this group of fields.
  ReplicaId replica = ReplicaId::none;
  bool is_copy = false;  // its data directory has been copied since its last view
  Stopping stop = Stopping::no;
  std::size_t cluster_size = 0;
  Founding founding = Founding::allowed;
  NodeSet forced_out;  // the voters that an operator has removed through this member

  // `weights` is limited to these supervisors. The others have their weights of view `installed`.
  ViewScope scope = kAllSupervisors;
};

using Promises = std::map<Term, Promise, Precedes>;

Term to_term(const Promise&);
Promise read_promise(const Term&);  // throws BadTerm

template <class Predicate>
NodeSet members_where(const Promises& promises, Predicate holds) {
  NodeSet nodes;
  for (const auto& [node, promise] : promises)
    if (holds(promise)) nodes.insert(nodes.end(), node);
  return nodes;
}

inline NodeSet members_of(const Promises& promises) {
  return members_where(promises, [](const Promise&) { return true; });
}

}  // namespace supervisorring
