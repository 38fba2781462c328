// Tells whether an idempotency key comes with another request than before.
// erl/server/supervisorring_digests.erl is the same on a BEAM.
//
// A digest is four bytes of a hash of the key, and four of the request. Those of the last 64 keys
// are the reply of the entry '$digests', the newest first. C++ hashes with XXH3. Erlang and
// release 0.9 hash differently, so their keys are not found, which costs only a warning.
#pragma once

#include "worker/server/request_table.h"

namespace supervisorring::server {

// It is empty unless the key is an idempotency key.
Bytes digest_of(const Term& key, const Term& request);
void add_digest(const Bytes& digest, WallMs until, RequestTable&);
bool has_other_digest(const Bytes& digest, const RequestTable&);

}  // namespace supervisorring::server
