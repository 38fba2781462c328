// Owners of SQLite's handles.
#pragma once

#include <fcntl.h>
#include <sqlite3.h>
#include <sys/stat.h>

#include <memory>
#include <string>

#include "otp/util/file_descriptor.h"
#include "storage/sqlite/sqlite_buffered_log.h"

namespace supervisorring::sqlite {

struct Release {
  void operator()(sqlite3* database) const { sqlite3_close(database); }
  void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
};
using Database = std::unique_ptr<sqlite3, Release>;
using Statement = std::unique_ptr<sqlite3_stmt, Release>;

// SQLite would let everybody read it, and children's arguments may be secrets. Once it has opened
// the file, nobody else may close it: that would end its locks.
inline void create_private(const std::string& path) {
  const FileDescriptor file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (file) ::fchmod(file.get(), 0600);
}

// Each build of SQLite chooses its own defaults. None of these settings reads the file.
inline void set_defaults(sqlite3* database) {
  constexpr int kBusyMilliseconds = 200;
  sqlite3_busy_timeout(database, kBusyMilliseconds);

  // Apple's keeps the log after a clean close, where a log is our sign of a crash.
  int keeps_log = 0;
  sqlite3_file_control(database, "main", SQLITE_FCNTL_PERSIST_WAL, &keeps_log);

  sqlite3_exec(database,
               "PRAGMA locking_mode = NORMAL;"    // Other connections read while one writes.
               "PRAGMA mmap_size = 0;"            // A bad sector must be an error, not a signal.
               "PRAGMA secure_delete = ON;"       // A deleted child's arguments may be secrets.
               "PRAGMA journal_size_limit = -1;"  // A log that has to grow again syncs slowly.
               "PRAGMA wal_autocheckpoint = 1000",
               nullptr, nullptr, nullptr);
}

// The handle has the error, if there is one.
inline Database open(const std::string& path, int flags) {
  if ((flags & SQLITE_OPEN_CREATE) != 0) create_private(path);
  sqlite3* opened = nullptr;
  if (sqlite3_open_v2(path.c_str(), &opened, flags, buffered_log_vfs()) == SQLITE_OK)
    set_defaults(opened);
  return Database(opened);
}

// Closing would otherwise change a file that could not be read, and delete its log.
inline void leave_alone_on_close(sqlite3* database, bool alone) {
  sqlite3_db_config(database, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, alone ? 1 : 0, nullptr);
}

// Tells this of the last error.
inline bool is_corrupt(sqlite3* database) {
  const int code = sqlite3_errcode(database);
  return code == SQLITE_CORRUPT || code == SQLITE_NOTADB;
}

// Returns null if it fails.
inline Statement prepare(sqlite3* database, const char* sql) {
  sqlite3_stmt* statement = nullptr;
  sqlite3_prepare_v2(database, sql, -1, &statement, nullptr);
  return Statement(statement);
}

inline bool execute(sqlite3* database, const char* sql) {
  return sqlite3_exec(database, sql, nullptr, nullptr, nullptr) == SQLITE_OK;
}

}  // namespace supervisorring::sqlite
