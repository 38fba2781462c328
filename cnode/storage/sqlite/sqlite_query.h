// Owners of SQLite's handles, and a connection that caches its statements. Connection and Query
// throw every error as a store::DiskError.
#pragma once

#include <fcntl.h>
#include <sqlite3.h>
#include <sys/stat.h>

#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

#include "otp/util/file_descriptor.h"
#include "otp/util/shared_function.h"
#include "storage/embedded/disk.h"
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

// Returns null if it fails.
inline Statement prepare(sqlite3* database, const char* sql) {
  sqlite3_stmt* statement = nullptr;
  sqlite3_prepare_v2(database, sql, -1, &statement, nullptr);
  return Statement(statement);
}

inline bool execute(sqlite3* database, const char* sql) {
  return sqlite3_exec(database, sql, nullptr, nullptr, nullptr) == SQLITE_OK;
}

class Connection {
 public:
  // `subject` begins the text of each error. Only one thread at a time may use the connection.
  Connection(const std::string& path, int flags, std::string subject)
      : database_(open(path, flags | SQLITE_OPEN_NOMUTEX)), subject_(std::move(subject)) {
    if (sqlite3_errcode(get()) != SQLITE_OK) fail();
  }

  sqlite3* get() const { return database_.get(); }
  void set_subject(std::string subject) { subject_ = std::move(subject); }
  void execute(const char* sql) {
    if (!sqlite::execute(get(), sql)) fail();
  }
  // `sql` has to be a literal, since its address names the statement.
  sqlite3_stmt* prepared(const char* sql) {
    Statement& statement = statements_[sql];
    if (!statement) statement = prepare(get(), sql);
    if (!statement) fail();
    return statement.get();
  }
  [[noreturn]] void fail() const {
    const int code = sqlite3_errcode(get());
    const bool is_corrupt = code == SQLITE_CORRUPT || code == SQLITE_NOTADB;
    throw store::DiskError{subject_ + ": " + sqlite3_errmsg(get()), is_corrupt};
  }
  [[noreturn]] void fail_as_corrupt(const std::string& why) const {
    throw store::DiskError{subject_ + ": " + why, true};
  }

 private:
  Database database_;
  std::unordered_map<const char*, Statement> statements_;
  std::string subject_;
};

// One run of a statement. Its parameters have to outlive it.
class Query {
 public:
  Query(Connection& connection, const char* sql, const auto&... parameters)
      : connection_(connection), statement_(connection.prepared(sql)) {
    [[maybe_unused]] int at = 0;
    (bind(++at, parameters), ...);
  }
  Query(const Query&) = delete;
  Query& operator=(const Query&) = delete;
  ~Query() { sqlite3_reset(statement_); }

  // False: there is no more row.
  bool next() {
    const int status = sqlite3_step(statement_);
    if (status != SQLITE_ROW && status != SQLITE_DONE) connection_.fail();
    return status == SQLITE_ROW;
  }
  bool is_null(int column) const { return sqlite3_column_type(statement_, column) == SQLITE_NULL; }
  template <class Number>
  Number number(int column) const {
    return static_cast<Number>(sqlite3_column_int64(statement_, column));
  }
  std::string bytes(int column) const {
    const auto* const data = static_cast<const char*>(sqlite3_column_blob(statement_, column));
    if (data == nullptr) return {};
    return {data, static_cast<std::size_t>(sqlite3_column_bytes(statement_, column))};
  }

 private:
  void bind(int at, const std::string& bytes) {
    sqlite3_bind_blob64(statement_, at, bytes.data(), bytes.size(), SQLITE_STATIC);
  }
  template <class Number>
  void bind(int at, const Number& number) {
    sqlite3_bind_int64(statement_, at, static_cast<sqlite3_int64>(number));
  }

  Connection& connection_;
  sqlite3_stmt* const statement_;
};

// Runs a statement whose result is one number.
inline std::size_t number_of(Connection& file, const char* sql) {
  Query query(file, sql);
  return query.next() ? query.number<std::size_t>(0) : 0;
}

// While it exists, statements call the function, if there is one, after every so many steps.
class Progress {
 public:
  Progress(Connection& file, int steps, SharedFunction<void()> call)
      : file_(file), call_(std::move(call)) {
    const auto report = [](void* self) {
      static_cast<Progress*>(self)->call_();
      return 0;
    };
    if (call_) sqlite3_progress_handler(file.get(), steps, report, this);
  }
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;
  ~Progress() { sqlite3_progress_handler(file_.get(), 0, nullptr, nullptr); }

 private:
  Connection& file_;
  const SharedFunction<void()> call_;
};

// Makes commits durable and returns the file's version, which is 0 for a new one. A file of a later
// version than `known` is an error, and is left alone.
inline int open_for_writing(Connection& file, const std::string& name, int known) {
  // SQLite falls back to reading without an error, and that connection would never write.
  if (sqlite3_db_readonly(file.get(), "main") == 1)
    throw store::DiskError{name + " cannot be opened for writing"};

  int found = 0;
  if (Query version(file, "PRAGMA user_version"); version.next()) found = version.number<int>(0);
  if (found > known)
    throw store::DiskError{name + " has version " + std::to_string(found) +
                           ", and this program knows version " + std::to_string(known) +
                           ": start the release that wrote it"};
  file.execute("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL");
  file.execute(kPageLimit);
  file.execute("PRAGMA cache_size = -2000");  // These are KiB. Apple's default has as many pages.
  return found;
}

// Runs `work` in a transaction. Returns the error after which it was rolled back, if any.
std::optional<store::DiskError> transact(Connection& file, const auto& work) {
  try {
    Query(file, "BEGIN IMMEDIATE").next();
    work();
    Query(file, "COMMIT").next();
    return std::nullopt;
  } catch (const store::DiskError& error) {
    execute(file.get(), "ROLLBACK");
    return error;
  }
}

}  // namespace supervisorring::sqlite
