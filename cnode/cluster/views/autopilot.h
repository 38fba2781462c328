// How the voters follow the members without an operator. These are pure functions.
//
// Invariants:
//   - A rename changes no quorum: the same replicas form one before and after it.
//   - A replica has at most one vote, however many members bring a copy of it.
//   - A new voter gets the tie-break only if it is the only BEAM member that stays.
//   - A crash never takes the voters below Voters::least(). With a `cluster_size` only an operator
//     does, and without one also graceful stops that the ring would not survive otherwise.
//   - A member whose disk fails gets no vote if a majority would then depend on such disks. It
//     loses its vote for the same reason, if the other voters are enough and a quorum without it.
//   - A C node gets a vote only while the BEAM members that stay remain a quorum without all C
//     nodes, unless they are too few for that (electorate.h).
//
// A voter that has lost its vote is fenced when it returns. It catches up, and then votes again.
#pragma once

#include "cluster/views/promise.h"

namespace supervisorring {

// Gives each vote the name under which its replica runs now. Returns the members that have a
// voter's name and may not be that voter, since its replica may be running elsewhere.
NodeSet follow_renames(Voters&, const Promises&);

// Records the replicas of the voters that are present, and the members' cluster_size.
void record_replicas(Voters&, const Promises&);
std::size_t cluster_size_of(const Promises&);

// The members of a view, by what they are about to do.
struct Intentions {
  NodeSet members, stopping, retiring;
  NodeSet beams;  // as Electorate::beams_among() returns them
  std::size_t cluster_size = 0;
  NodeSet failing = {};  // Their disks take no writes.
  NodeSet left = {};     // These are down, and are known to have stopped gracefully.
};
Intentions intentions_of(const Promises&, NodeSet beams);

// Returns the joint configuration of the next change, if one is wanted and has a quorum.
// `removed`: from the ring, by an operator. REQUIRES: no change is under way.
std::optional<Voters> next_change(const Voters&, const Intentions&, const NodeSet& removed);

}  // namespace supervisorring
