// A form of terms in which equal ones have the same external format. Stored keys depend on it.
#pragma once

#include "supervisorring/term.h"

namespace supervisorring {

// A map keeps the order in which it was received, and that differs between BEAMs. This puts the
// pairs of each map in the order of their encoded keys.
Term with_sorted_maps(const Term&);

}  // namespace supervisorring
