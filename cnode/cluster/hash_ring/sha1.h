// SHA-1 of a few bytes.
#pragma once

#include "cluster/hash_ring/consistent_hash.h"

namespace supervisorring {

Digest sha1(BytesView bytes);

}  // namespace supervisorring
