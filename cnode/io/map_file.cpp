#include "io/map_file.h"

#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

constexpr std::chrono::seconds kTryAgain{1};
constexpr std::chrono::seconds kLongestFlush{30};
const std::string kListContents = "the list of children";
constexpr int kMapFileVersion = 1;  // of what the rows hold. A new file has 0

void bind_bytes(sqlite3_stmt* statement, int at, const Bytes& bytes) {
  sqlite3_bind_blob64(statement, at, bytes.data(), bytes.size(), SQLITE_STATIC);
}

Result<Term> term_at(sqlite3_stmt* statement, int column) {
  const auto* const bytes = static_cast<const char*>(sqlite3_column_blob(statement, column));
  return decode_whole(BytesView(bytes == nullptr ? "" : bytes,
                                static_cast<std::size_t>(sqlite3_column_bytes(statement, column))));
}

}  // namespace

// ---- opening ---------------------------------------------------------------------------------

MapFile::OrFailure<std::unique_ptr<MapFile>> MapFile::open(const std::string& directory) {
  const std::string path = directory + "/" + kName;
  std::unique_ptr<MapFile> file(
      new MapFile(path, sqlite::open(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE)));
  if (auto failure = file->set_up()) return *std::move(failure);
  return file;
}

MapFile::Failure MapFile::failure_of(sqlite3* database) const {
  return {kListContents + " " + path_ + " cannot be used: " + sqlite3_errmsg(database),
          sqlite::is_corrupt(database)};
}

std::optional<MapFile::Failure> MapFile::set_up() {
  sqlite3* const database = database_.get();
  if (sqlite3_errcode(database) != SQLITE_OK) return failure_of(database);
  sqlite::leave_alone_on_close(database, true);
  const sqlite::Statement version = sqlite::prepare(database, "PRAGMA user_version");
  if (!version || sqlite3_step(version.get()) != SQLITE_ROW) return failure_of(database);
  const int found = sqlite3_column_int(version.get(), 0);
  sqlite3_reset(version.get());
  if (found > kMapFileVersion)
    return Failure{kListContents + " " + path_ + " has version " + std::to_string(found) +
                       ", and this program knows version " + std::to_string(kMapFileVersion) +
                       ": start the release that wrote it",
                   false};
  std::string sql = "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;";
  if (found == 0) {
    sql += "BEGIN;";
    sql += "CREATE TABLE IF NOT EXISTS rows (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID;";
    sql += "PRAGMA user_version = " + std::to_string(kMapFileVersion) + "; COMMIT";
  }
  if (!sqlite::execute(database, sql.c_str())) return failure_of(database);
  return std::nullopt;
}

MapFile::OrFailure<std::vector<replica::Row>> MapFile::read_all() {
  std::vector<replica::Row> rows;
  const sqlite::Statement all = sqlite::prepare(database_.get(), "SELECT key, value FROM rows");
  int status = SQLITE_ERROR;
  while (all && (status = sqlite3_step(all.get())) == SQLITE_ROW) {
    const auto key = term_at(all.get(), 0), value = term_at(all.get(), 1);
    if (!key || !value)
      return Failure{kListContents + " " + path_ +
                         " holds a row that is no term: " + (key ? value : key).error(),
                     true};
    rows.push_back({*key, *value});
  }
  if (status != SQLITE_DONE) return failure_of(database_.get());
  sqlite::leave_alone_on_close(database_.get(), false);
  return rows;
}

void MapFile::start(std::function<void(std::int64_t)> written,
                    std::function<void(const std::string&)> log, std::chrono::milliseconds gather) {
  written_ = std::move(written);
  log_ = std::move(log);
  gather_ = gather;
  thread_ = std::thread([this] { run(); });
}

MapFile::~MapFile() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

// ---- for the node's thread -------------------------------------------------------------------

void MapFile::write(std::int64_t number, std::vector<replica::Row> rows) {
  bool first = false;
  {
    const std::lock_guard lock(mutex_);
    first = number_ == attempted_number_ || waiting_.empty();
    for (replica::Row& row : rows) {
      replica::Row& waiting = waiting_[row.key];
      waiting = std::move(row);
    }
    number_ = number;
  }
  if (first) wake_.notify_one();
}

std::string MapFile::failure() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

void MapFile::flush() {
  std::unique_lock lock(mutex_);
  hurries_ = true;
  wake_.notify_one();
  attempted_.wait_for(lock, kLongestFlush, [this] { return attempted_number_ == number_; });
  hurries_ = false;
}

// ---- the writing thread ----------------------------------------------------------------------

void MapFile::run() {
  std::unique_lock lock(mutex_);
  const auto is_urgent = [this] { return ends_ || (hurries_ && !waiting_.empty()); };
  for (;;) {
    if (writing_.empty()) wake_.wait(lock, [this] { return ends_ || !waiting_.empty(); });
    else wake_.wait_for(lock, kTryAgain, is_urgent);
    if (waiting_.empty() && writing_.empty()) return;
    wake_.wait_for(lock, gather_, is_urgent);
    take_waiting();
    const std::int64_t number = number_;
    const bool last = ends_;
    lock.unlock();
    const std::string why = commit();
    const std::string failure =
        why.empty() ? "" : kListContents + " " + path_ + " is not written: " + why;
    lock.lock();
    const bool is_news = std::exchange(failure_, failure) != failure;
    Rows written;
    if (why.empty()) written.swap(writing_);
    attempted_number_ = number;
    lock.unlock();
    attempted_.notify_all();
    if (is_news)
      log_(why.empty() ? kListContents + " is written again" : failure + "; trying again");
    if (why.empty()) written_(number);
    written.clear();
    lock.lock();
    if (last && !why.empty()) return;
  }
}

// Of two rows with the same key, the newer one counts.
void MapFile::take_waiting() {
  if (writing_.empty()) return writing_.swap(waiting_);
  for (auto& [key, row] : std::exchange(waiting_, {})) writing_[key] = std::move(row);
}

std::string MapFile::commit() {
  sqlite3* const database = database_.get();
  if (!sqlite::execute(database, "BEGIN IMMEDIATE")) return sqlite3_errmsg(database);
  const auto write_rows = [&] {
    const auto put = sqlite::prepare(database, "INSERT OR REPLACE INTO rows VALUES (?, ?)");
    const auto remove = sqlite::prepare(database, "DELETE FROM rows WHERE key = ?");
    if (!put || !remove) return std::string(sqlite3_errmsg(database));
    for (const auto& [key, row] : writing_) {
      sqlite3_stmt* const statement = row.value ? put.get() : remove.get();
      const Bytes key_bytes = external_form(key);
      const Bytes value = row.value ? external_form(*row.value) : Bytes();
      bind_bytes(statement, 1, key_bytes);
      if (row.value) bind_bytes(statement, 2, value);
      if (sqlite3_step(statement) != SQLITE_DONE) return std::string(sqlite3_errmsg(database));
      sqlite3_reset(statement);
    }
    return std::string();
  };
  std::string why = write_rows();
  if (why.empty() && !sqlite::execute(database, "COMMIT")) why = sqlite3_errmsg(database);
  if (!why.empty()) sqlite::execute(database, "ROLLBACK");
  return why;
}

}  // namespace supervisorring
