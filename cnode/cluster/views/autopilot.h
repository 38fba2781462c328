// How the voters follow the members without an operator. These are pure functions.
//
// One voter changes at a time. A member that stays gets a vote, and a voter loses its vote if
//
//   removed    it is down, and an operator has removed it
//   surplus    it is down, stops or cannot write, and there are more voters than Voters::least()
//   retiring   it leaves for good
//
// Without a `cluster_size`, the voters also shrink below three. A voter then loses its vote if
//
//   pair       it is one of two, and stops, cannot write, or is down while a third wants a vote
//   replaced   it stops gracefully, and a newcomer has not replaced anybody yet
//   needed     it has stopped gracefully, and the members that stay would be no quorum otherwise
//   overdue    it has stopped gracefully, kVoterMarksLast ago
//
// The last three rules wait while a voter is missing that has not stopped gracefully.
//
// Invariants:
//   - A rename changes no quorum: the same replicas form one before and after it.
//   - A replica has at most one vote, however many members bring a copy of it.
//   - A new voter gets the tie-break only if it is the only BEAM member that stays.
//   - Of three voters, one that has crashed keeps its vote until it is replaced or removed. So no
//     crash leaves their writes on one disk.
//   - A member whose disk fails gets no vote if a majority would then depend on such disks.
//   - A C node gets a vote only while the BEAM members that stay remain a quorum without all C
//     nodes, unless they are too few for that (electorate.h).
//
// A voter that has lost its vote is fenced when it returns. It catches up, and then votes again.
#pragma once

#include "cluster/views/promise.h"
#include "supervisorring/time.h"

namespace supervisorring {

// A deploy stops the old member within this time, and a restart brings a stopped one back.
inline constexpr Duration kVoterMarksLast = std::chrono::minutes(10);

// Gives each vote the name under which its replica runs now. Returns the members that have a
// voter's name and may not be that voter, since its replica may be running elsewhere.
NodeSet follow_renames(Voters&, const Promises&);

// Records the replicas of the voters that are present, and the members' cluster_size.
void record_replicas(Voters&, const Promises&);
std::size_t cluster_size_of(const Promises&);

// The members of a view, by what they are about to do.
struct Intentions {
  NodeSet members;
  NodeSet stopping = {};
  NodeSet graceful = {};  // Their stop has been asked for.
  NodeSet retiring = {};
  NodeSet beams = {};  // as Electorate::beams_among() returns them
  std::size_t cluster_size = 0;
};
Intentions intentions_of(const Promises&, NodeSet beams);

// What the leader knows of the voters besides their promises.
struct VoterFacts {
  NodeSet removed = {};     // from the ring, by an operator
  NodeSet failing = {};     // Their disks take no writes.
  NodeSet left = {};        // It has seen these stop gracefully.
  VoterMarks overdue = {};  // It has known these marks for kVoterMarksLast.
};

// Returns the voters with the marks that follow from those.
Voters with_current_marks(Voters, const Intentions&, const VoterFacts&);

// Returns the joint configuration of the next change, if one is wanted and has a quorum.
// REQUIRES: no change is under way, and the marks are current.
std::optional<Voters> next_change(const Voters&, const Intentions&, const VoterFacts&);

}  // namespace supervisorring
