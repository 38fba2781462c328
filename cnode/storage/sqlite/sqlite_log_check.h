// Finds damage in an SQLite write-ahead log, before SQLite opens the database.
//
// SQLite takes the first invalid frame for the end of the log, and drops the rest without an error.
// That is right only if the frame was never synced. With `synchronous = FULL`, it was synced if
//   - a later frame belongs to another transaction, which begins only after the sync, or
//   - the WAL index (`-shm`) counts it, since the index is updated only after the sync.
// The index itself is never synced. So after a power cut, damage to the last two transactions can
// pass for a torn write. SQLite's wal.c describes both formats.
#pragma once

#include <optional>
#include <string>

namespace supervisorring::sqlite {

// Returns one line if the log of that database has lost a committed transaction.
// REQUIRES: the database is not open, and was written with `synchronous = FULL`.
std::optional<std::string> damage_in_log(const std::string& database);

}  // namespace supervisorring::sqlite
