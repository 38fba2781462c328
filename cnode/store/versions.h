// The versions of one saved state, and what an instance that is based on some of them may do.
//
// A key of the replicated map has several versions when it was written concurrently. Each is
// {Epoch, Number, {State} | []}. A Basis names the versions that an instance has read, written or
// merged. These are pure functions.
#pragma once

#include <vector>

#include "ownership/view.h"
#include "replica/message.h"
#include "store/saved_states.h"

namespace supervisorring {

enum class Consistency : std::uint8_t {
  // `quorum`: the version with the highest epoch counts. Others were never acknowledged.
  fenced,
  // `keep_all`: a write replaces only its basis, so concurrent versions stay until they are merged.
  branching,
  // Beside older members: the highest epoch may write, and the highest number has the state.
  older,
};

using Basis = std::vector<replica::Dot>;

struct Saved {
  Epoch epoch = Epoch::none;
  std::int64_t number = 0;  // it grows with each write, and a claim keeps it
  Term state;               // {State}, its stub (large_states.h), or [] for a mere claim
};

Saved read_saved(const replica::Version&);
Term to_term(const Saved&);

Epoch highest_epoch(const replica::Versions&);
// Returns the number of the next write under that epoch.
std::int64_t next_number(const replica::Versions&, Epoch);
// Returns the version from which a new instance starts, or null. It prefers one of `basis`.
const replica::Version* to_restore(const replica::Versions&, const Basis& basis, Consistency);
// Returns a version with a state outside `basis`, or null.
const replica::Version* diverged_from(const replica::Versions&, const Basis& basis);
// Returns the basis of an instance that starts from to_restore().
Basis basis_of_new(const replica::Versions&, const Basis& before, Consistency);
Standing standing_of(const replica::Versions&, const Basis&, Consistency);

}  // namespace supervisorring
