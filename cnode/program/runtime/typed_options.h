// Brings the texts among a node's options into their normal form (program/files/typed_values.h).
#pragma once

#include "supervisorring/cnode.h"

namespace supervisorring {

// A blank value becomes the default, and a wrong one is left for the checks. Paths and the schema
// stay as they are, since data may exist under their literal spelling.
void normalize_options(CNodeOptions&);

}  // namespace supervisorring
