// Searches the sequences of steps of a Recovery (recovery.h), breadth first.
//
// A state with a known fingerprint is not followed again. Each state is reached by a replay, and
// each step from it runs in a child process.
#pragma once

#include "recovery.h"

namespace supervisorring::sim {

struct RecoverySearch {
  std::size_t depth = 0;
  // So many random sequences go on from the deepest states, for as many steps again.
  std::size_t samples = 0;
  std::uint64_t seed = 1;
  std::size_t jobs = 1;
};

// Prints the counts of each depth, and ends with the first that has a failure. Returns false then.
bool search_recoveries(const RecoverySearch&);

// Returns the failure of one sequence, if it has any.
std::optional<std::string> replay_recovery(const RecoverySteps&, Recovery::Trace = {});

}  // namespace supervisorring::sim
