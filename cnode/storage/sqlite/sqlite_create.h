// Creates a database with one sync. SQLite's own way takes seven, for which a new member waits.
#pragma once

#include <string>

#include "otp/util/shared_function.h"
#include "storage/sqlite/sqlite_query.h"

namespace supervisorring::sqlite {

// Has `fill` write a temporary file, and renames that to a database in WAL mode. The directory is
// synced by the first commit, so a power cut leaves either no file or a whole one.
//
// Returns false if the database or a log of it exists, or after an error. Opening it in the usual
// way then names the cause.
bool create_if_missing(const std::string& path, const SharedFunction<void(Connection&)>& fill);

}  // namespace supervisorring::sqlite
