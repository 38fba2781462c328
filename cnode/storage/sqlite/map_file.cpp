// The row `lost` marks a file that has replaced a corrupt one. Its member says so in its hello, and
// promises no view until it covers the clock of a member that answers {children, intact}.
#include "storage/sqlite/map_file.h"

#include <algorithm>
#include <utility>

#include "storage/embedded/limits.h"
#include "storage/sqlite/sqlite_create.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

using sqlite::Query;

const std::string kListContents = "the list of children";
constexpr int kMapFileVersion = 2;

store::Checksum checksum_of_row(const Bytes& key, const Bytes& value) {
  return store::checksum_of(value, store::checksum_of(key));
}

// A new file has no table, and one of version 1 has no checksums.
constexpr const char* kTableOfVersion2 =
    "CREATE TABLE IF NOT EXISTS rows (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID;"
    "ALTER TABLE rows ADD COLUMN checksum INTEGER;"
    "PRAGMA user_version = 2";

}  // namespace

// ---- opening ---------------------------------------------------------------------------------

void MapFile::create(const std::string& directory) {
  sqlite::create_if_missing(directory + "/" + kName,
                            [](sqlite::Connection& file) { file.execute(kTableOfVersion2); });
}

MapFile::OrFailure<std::unique_ptr<MapFile>> MapFile::open(const std::string& directory) {
  create(directory);
  try {
    return std::unique_ptr<MapFile>(new MapFile(directory + "/" + kName));
  } catch (const Failure& failure) { return failure; }
}

MapFile::MapFile(const std::string& path)
    : name_(kListContents + " " + path),
      database_(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, name_ + " cannot be used") {
  sqlite::leave_alone_on_close(database_.get(), true);
  if (sqlite::open_for_writing(database_, name_, kMapFileVersion) < kMapFileVersion) upgrade();
  if (Query count(database_, "PRAGMA application_id"); count.next())
    transactions_ = count.number<std::int64_t>(0) & INT32_MAX;
}

void MapFile::upgrade() {
  database_.execute("BEGIN IMMEDIATE");
  database_.execute(kTableOfVersion2);
  for (Query rows(database_, "SELECT key, value FROM rows WHERE checksum IS NULL"); rows.next();)
    put(rows.bytes(0), rows.bytes(1));
  database_.execute("COMMIT");
}

std::optional<MapFile::Failure> MapFile::mark_as_lost() {
  return sqlite::transact(database_, [this] {
    put(external_form(atom(kLostRow)), external_form(Term::boolean(true)));
  });
}

MapFile::OrFailure<std::vector<replica::Row>> MapFile::read_all() {
  std::vector<replica::Row> rows;
  try {
    // A row that a damaged page hides would count as deleted, on the other members too.
    if (Query check(database_, "PRAGMA quick_check(1)"); !check.next() || check.bytes(0) != "ok")
      database_.fail_as_corrupt("a page is damaged");
    if (!Query(database_,
               "SELECT 1 WHERE 'key,value,checksum' = (SELECT group_concat(name) FROM "
               "pragma_table_info('rows'))")
             .next())
      database_.fail_as_corrupt("the definition of its table is damaged");
    for (Query all(database_, "SELECT key, value, checksum FROM rows"); all.next();) {
      const Bytes key_bytes = all.bytes(0), value_bytes = all.bytes(1);
      const auto key = decode_whole(key_bytes), value = decode_whole(value_bytes);
      if (!key || !value)
        return Failure{name_ + " holds a row that is no term: " + (key ? value : key).error(),
                       true};
      if (all.number<store::Checksum>(2) != checksum_of_row(key_bytes, value_bytes))
        return Failure{name_ + " holds a row with a wrong checksum: " + to_text(*key, 200), true};
      rows.push_back({*key, *value});
    }
  } catch (const Failure& failure) { return failure; }
  sqlite::leave_alone_on_close(database_.get(), false);
  return rows;
}

void MapFile::start(SharedFunction<void(std::int64_t)> written,
                    SharedFunction<void(const std::string&)> log,
                    std::chrono::milliseconds gather) {
  written_ = std::move(written);
  log_ = std::move(log);
  gather_ = gather;
  database_.set_subject(name_ + " is not written");
  thread_.start();
}

// ---- for the node's thread -------------------------------------------------------------------

void MapFile::write(std::int64_t number, std::vector<replica::Row> rows) {
  const std::lock_guard lock(mutex_);
  if (waiting_.empty()) waiting_.reserve(rows.size());
  for (replica::Row& row : rows) {
    replica::Row& waiting = waiting_[row.key];
    waiting = std::move(row);
  }
  number_ = number;
  schedule();
}

void MapFile::schedule() {
  if (!std::exchange(is_scheduled_, true))
    thread_.post([this] { write_waiting(); }, std::max<Duration>(gather_, pause_));
}

std::string MapFile::failure() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

// ---- the writing thread ----------------------------------------------------------------------

void MapFile::write_waiting() {
  std::unique_lock lock(mutex_);
  is_scheduled_ = false;
  Rows rows = std::exchange(waiting_, {});
  const std::int64_t number = number_;
  lock.unlock();
  const auto began = std::chrono::steady_clock::now();
  const std::int64_t count = (transactions_ + 1) & INT32_MAX;
  const auto error = sqlite::transact(database_, [&] {
    database_.execute(("PRAGMA application_id = " + std::to_string(count)).c_str());
    for (const auto& [key, row] : rows)
      if (row.value) put(external_form(key), external_form(*row.value));
      else Query(database_, "DELETE FROM rows WHERE key = ?", external_form(key)).next();
  });
  if (!error) transactions_ = count;
  const std::string failure = error ? error->text : "";
  lock.lock();
  const bool is_news = std::exchange(failure_, failure) != failure;
  pause_ = error ? store::kRetryDisk : store::pause_after(std::chrono::steady_clock::now() - began);
  if (error) {
    waiting_.merge(rows);  // Of two rows with the same key, this keeps the newer one.
    schedule();
  }
  lock.unlock();
  if (is_news) log_(error ? failure + "; trying again" : kListContents + " is written again");
  if (!error) written_(number);
}

void MapFile::put(const Bytes& key, const Bytes& value) {
  Query(database_, "REPLACE INTO rows VALUES (?, ?, ?)", key, value, checksum_of_row(key, value))
      .next();
}

}  // namespace supervisorring
