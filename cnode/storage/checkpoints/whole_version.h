// How the embedded store reads a version whose state may be spliced
// (storage/interface/spliced_state.h).
#pragma once

#include <string>

#include "cluster/member/store_result.h"
#include "storage/embedded/replica.h"
#include "storage/interface/keys.h"
#include "storage/interface/spliced_state.h"

namespace supervisorring {

// Returns a loaded version as if its state had been saved whole, or marks it as damaged.
store::Version whole_version(store::Version);
// The same for one whose side rows may be held. Error: they cannot be read.
Result<store::Version> whole_version(store::Replica&, store::Version);
// Returns a page of the held rows of such a version.
Result<store::RowsPage> rows_of_whole_version(store::Replica&, store::HeldRows&, std::string from);

// The error for a version that only whole_version() finds damaged. All members have the same one,
// so no repair helps.
inline StoreResult damaged_splices(const store::Key& key) {
  return StoreResult::permanent(
      describe_key(key) +
      " is damaged. Use ringnode restore --overwrite FILE SUPERVISOR ID, or delete the child");
}

}  // namespace supervisorring
