// What a commit to the embedded store does to the side rows of the version that it continues.
#pragma once

#include "cluster/member/store_result.h"
#include "storage/embedded/replica.h"
#include "storage/interface/store.h"

namespace supervisorring {

// Returns true if any version has a lazy row, or if its rows cannot be read.
bool has_lazy_rows(store::Replica&, const store::Record&);

// Sets the base, the edits and `needs_sync` of the write. `base` is null if the commit continues no
// version. After an error, the write must not be made.
StoreResult plan_side_rows(store::Replica&, const store::Record&, const store::Version* base,
                           const Commit&, store::Write&);

}  // namespace supervisorring
