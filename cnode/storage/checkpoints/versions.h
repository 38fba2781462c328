// What an instance that is based on some versions of a saved state may do.
//
// A record has several versions when it was written concurrently. A Basis names those that an
// instance has read, written or merged. These are pure functions.
#pragma once

#include <vector>

#include "cluster/views/view.h"
#include "storage/embedded/record.h"
#include "storage/interface/saved_states.h"

namespace supervisorring {

enum class Consistency : std::uint8_t {
  // `quorum`: the version with the highest epoch counts. Others were never acknowledged, unless
  // all are from a time under `keep_all`.
  fenced,
  // `keep_all`: a write replaces only its basis, so concurrent versions stay until they are merged.
  branching,
  // Beside older members: the highest epoch may write, and the highest number has the state.
  older,
};

// `view` is null while this member is in none.
inline Consistency consistency_in(const View* view) {
  if (!view) return Consistency::older;
  return view->voters.exist() ? Consistency::fenced : Consistency::branching;
}

using Basis = std::vector<store::Dot>;

// A claim outranks all writes of earlier views, and none of its own. An active member has all that
// committed in earlier views, so it may claim before it knows whether its copy is the latest.
constexpr Epoch epoch_of_claims(ViewNumber view) { return first_epoch(view); }
constexpr Epoch epoch_of_writes(ViewNumber view) { return next(epoch_of_claims(view)); }

// A record that is lost may have had one.
bool has_state(const store::Record&);
Epoch highest_epoch(const store::Versions&);
// Returns the number of the next write under that epoch.
std::int64_t next_number(const store::Versions&, Epoch);
// Returns that of the next write under `keep_all`. It counts the writes whatever their epochs are,
// so the longer of two histories has the higher number.
std::int64_t next_in_history(const store::Versions&);
// Returns the version from which a new instance starts, or null. It prefers one of `basis`.
const store::Version* to_restore(const store::Versions&, const Basis& basis, Consistency);
// Returns the version whose side rows the next write keeps, or null. After a merge that is the
// instance's own, which comes first in `basis`, so its timers and messages still match its state.
const store::Version* to_continue(const store::Versions&, const Basis& basis, Consistency);
// Returns a version with a state outside `basis`, or null.
const store::Version* diverged_from(const store::Versions&, const Basis& basis);
// Returns the basis of an instance that starts from to_restore().
Basis basis_of_new(const store::Versions&, const Basis& before, Consistency);
Standing standing_of(const store::Versions&, const Basis&, Consistency);
// The same, but an instance is also stale if a restore has removed its state.
Standing standing_in(const store::Record&, const Basis&, Consistency);

}  // namespace supervisorring
