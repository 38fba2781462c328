// Lets an import into PostgreSQL replace blank records (storage/interface/blank_record.h).
#pragma once

#include <span>

#include "storage/interface/backup_record.h"
#include "storage/postgres/request.h"

namespace supervisorring::postgres {

// Returns a request that first looks for blank records under the keys of these records. The
// import's transaction then deletes those that are still the same and have only replies.
// REQUIRES: the import's first statement sets its lock timeout, and it has a `conclude`.
Request replacing_blank_records(Request, std::span<const BackupRecord>);

}  // namespace supervisorring::postgres
