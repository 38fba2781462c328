// Histories: what a platform and an operator do to a cluster of one to three nodes without
// settings.
//
//   join     An empty node starts, whose name sorts first, and has to get ready.
//   visit    The same, with `cluster_size: 7`, and it stops again.
//   stop     A member stops gracefully.
//   fault    A member's application crashes, so it hands its children off unasked.
//   kill     A member is killed.
//   return   The member that has gone last starts again on its disk.
//   reuse    It does so under the name of the member that was removed last.
//   remove   The member that has gone last is removed.
//   wait     Ten minutes pass.
//
// The judge has these rules:
//
//   serves    The cluster serves after a graceful stop or a visit, unless as many members have
//             crashed without a successor as still run.
//   joins     A node that starts beside a cluster that serves gets ready.
//   one disk  No crash leaves the writes of three voters on one disk.
//   trace     After ten more minutes, a cluster whose members are healthy has one vote for each of
//             them, and survives the kill of as many as a fresh one of its size.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

namespace supervisorring::sim {

// A history is like "2,join,stop0,kill1". It begins with the size, and 0 is the oldest member.
std::optional<std::string> judge_history(const std::string& history);

// Tries all histories of up to that many steps, breadth first. A state that is like a known one is
// not followed again. Prints the counts of each depth, and returns false after a failure.
bool search_histories(std::size_t depth);

}  // namespace supervisorring::sim
