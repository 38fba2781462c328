// Compares the configured store and policy with those that a data directory has used before.
//
// A node that has used PostgreSQL and now has no URL exits with status 5. After any other change it
// serves calls, warns, and has an entry of `unserved` in its status. A node that gets a new data
// directory at each start cannot notice any change.
#pragma once

#include "program/files/kept_ring.h"

namespace supervisorring {

// For a start without PostgreSQL. It is refused if the directory has last been used with it.
std::optional<Error> check_fallback(const DataDirectory&, std::vector<std::string>& warnings);

// Reads and updates the record. `last_used` is the content of the file `database`.
Result<StoreRecord> record_store(const DataDirectory&, KeptMaps,
                                 const std::optional<postgres::KnownTables>& last_used,
                                 const std::function<void()>& busy);

// For a start under `quorum`. A node that has saved states alone under `keep_all` becomes the only
// voter of a cluster that is as old as its ring. Otherwise it would join any cluster as a new node,
// and that one's states would replace its own without a trace.
void date_lone_node(KeptRing&, const Term& self);

}  // namespace supervisorring
