// MapFile: the replicated list of children on disk, in an SQLite database.
//
// open() and read() it before the node starts, then give it to the node. Writes go to a thread of
// its own, which puts what comes within kGather into one transaction, and syncs it before `written`
// is called. A transaction that fails is repeated until it succeeds. Each row has a checksum, and
// one that fails it makes the file corrupt.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <unordered_map>
#include <variant>

#include "otp/util/shared_function.h"
#include "storage/specs/shared_map.h"
#include "storage/sqlite/sqlite_query.h"
#include "storage/sqlite/writer_thread.h"

namespace supervisorring {

class MapFile : public SharedMap::Disk {
 public:
  // A transaction costs more than the start of a child. This is well below kMaxUnsyncedTime.
  static constexpr std::chrono::milliseconds kGather{25};

  static constexpr const char* kName = "children.db";
  // While a file of this name exists, the database is not to be used.
  static constexpr const char* kCondemnedName = "children.db.condemned";

  // Unless the file is corrupt, it may be whole and has to stay where it is.
  using Failure = store::DiskError;
  template <class T>
  using OrFailure = std::variant<T, Failure>;

  // Creates the file where it is missing. An error is left to open(), which tries again.
  static void create(const std::string& directory);
  static OrFailure<std::unique_ptr<MapFile>> open(const std::string& directory);

  // Stores the row kLostRow at once. REQUIRES: start() has not been called.
  std::optional<Failure> mark_as_lost();
  OrFailure<std::vector<replica::Row>> read_all();
  // Both run on the writing thread. `log` gets a line when writing fails and when it works again.
  // `gather`: kGather, or nothing when somebody waits for the disk.
  void start(SharedFunction<void(std::int64_t number)> written,
             SharedFunction<void(const std::string&)> log, std::chrono::milliseconds gather);

  void write(std::int64_t number, std::vector<replica::Row> rows) override;
  std::string failure() const override;
  void flush() override { thread_.flush(); }
  std::int64_t transactions() const override { return transactions_; }

 private:
  using Rows = std::unordered_map<Term, replica::Row>;

  explicit MapFile(const std::string& path);
  void upgrade();
  void schedule();  // REQUIRES: the mutex is held.
  void write_waiting();
  void put(const Bytes& key, const Bytes& value);

  const std::string name_;
  sqlite::Connection database_;
  SharedFunction<void(std::int64_t)> written_;
  SharedFunction<void(const std::string&)> log_;
  std::chrono::milliseconds gather_{};
  // The file has it as its application_id, a field of the header that earlier releases ignore.
  std::atomic<std::int64_t> transactions_ = 0;

  mutable std::mutex mutex_;  // guards the fields of this paragraph
  Rows waiting_;
  std::int64_t number_ = 0;  // of the last rows that were given
  bool is_scheduled_ = false;
  Duration pause_{};  // before the next transaction
  std::string failure_;

  WriterThread thread_;  // It is destroyed first, and writes what still waits.
};

}  // namespace supervisorring
