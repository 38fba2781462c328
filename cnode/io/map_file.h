// MapFile: the replicated list of children on disk, in an SQLite database.
//
// open() and read() it before the node starts, then give it to the node. Writes go to a thread of
// its own, which puts what comes within kGather into one transaction, and syncs it before `written`
// is called. A transaction that fails is repeated until it succeeds.
#pragma once

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>
#include <variant>

#include "io/sqlite.h"
#include "persistence/shared_map.h"

namespace supervisorring {

class MapFile : public SharedMap::Disk {
 public:
  // A transaction costs more than the start of a child. This is well below kMaxUnsyncedTime.
  static constexpr std::chrono::milliseconds kGather{25};

  static constexpr const char* kName = "children.db";

  struct Failure {
    std::string text;
    bool is_corrupt;  // false: the file may be whole, and has to stay where it is
  };
  template <class T>
  using OrFailure = std::variant<T, Failure>;

  // Creates the file where it is missing.
  static OrFailure<std::unique_ptr<MapFile>> open(const std::string& directory);
  MapFile(const MapFile&) = delete;
  MapFile& operator=(const MapFile&) = delete;
  ~MapFile() override;  // writes what still waits

  OrFailure<std::vector<replica::Row>> read_all();
  // Both run on the writing thread. `log` gets a line when writing fails and when it works again.
  // `gather`: kGather, or nothing when somebody waits for the disk.
  void start(std::function<void(std::int64_t number)> written,
             std::function<void(const std::string&)> log, std::chrono::milliseconds gather);

  void write(std::int64_t number, std::vector<replica::Row> rows) override;
  std::string failure() const override;
  void flush() override;

 private:
  using Rows = std::unordered_map<Term, replica::Row>;

  MapFile(std::string path, sqlite::Database database)
      : path_(std::move(path)), database_(std::move(database)) {}
  std::optional<Failure> set_up();
  Failure failure_of(sqlite3*) const;
  void run();
  void take_waiting();
  std::string commit();  // returns why not, or nothing if `writing_` is on disk

  const std::string path_;
  const sqlite::Database database_;
  std::function<void(std::int64_t)> written_;
  std::function<void(const std::string&)> log_;
  std::chrono::milliseconds gather_{};

  mutable std::mutex mutex_;  // guards all that follows
  std::condition_variable wake_, attempted_;
  Rows waiting_;
  Rows writing_;             // only the writing thread changes it, and may read it without the lock
  std::int64_t number_ = 0;  // of the last rows that were given
  std::int64_t attempted_number_ = 0;
  std::string failure_;
  bool hurries_ = false, ends_ = false;
  std::thread thread_;
};

}  // namespace supervisorring
