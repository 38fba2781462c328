// Damage in a write-ahead log is found, and what a crash leaves is not taken for damage.
#include "storage/sqlite/sqlite_log_check.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <random>

#include "storage/sqlite/sqlite_query.h"
#include "temporary_directory.h"

namespace supervisorring::sqlite_log_check_test {
namespace {

constexpr std::size_t kSector = 512;

class WriteAheadLog : public ::testing::Test {
 protected:
  struct Files {
    std::string log, index;
  };

  WriteAheadLog() {
    database.execute("PRAGMA page_size = 512");
    sqlite::open_for_writing(database, "db", 0);
    database.execute("CREATE TABLE rows (value BLOB)");
  }
  // Returns what a kill after this transaction would leave.
  Files commit(std::size_t bytes = 1'000) {
    sqlite::Query(database, "INSERT INTO rows VALUES (?)", std::string(bytes, ++filler)).next();
    return {directory.read("db-wal"), directory.read("db-shm").substr(0, kSector)};
  }
  bool is_damaged(const std::string& log, const std::string& index = "") {
    for (const char* name : {"copy-wal", "copy-shm"}) std::filesystem::remove(directory.path(name));
    directory.file("copy-wal", log);
    directory.file("copy-shm", index);
    return sqlite::damage_in_log(directory.path("copy")).has_value();
  }
  static std::string flipped(std::string bytes, std::size_t at) {
    bytes[at] = static_cast<char>(bytes[at] ^ 4);
    return bytes;
  }

  testing::TemporaryDirectory directory;
  sqlite::Connection database{directory.path("db"), SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE,
                              "db"};
  char filler = 0;
};

TEST_F(WriteAheadLog, ShowsAFlipOrACutAnywhereAfterAKill) {
  const auto [log, index] = commit();
  EXPECT_FALSE(is_damaged(log, index));
  for (std::size_t at = 0; at < log.size(); at += at < 60 ? 4 : 199) {
    EXPECT_TRUE(is_damaged(flipped(log, at), index)) << at;
    EXPECT_TRUE(is_damaged(log.substr(0, at), index)) << at;
  }
}

TEST_F(WriteAheadLog, ShowsAFlipBeforeTheLastTwoTransactionsWithoutItsIndex) {
  const std::size_t end = commit().log.size();
  commit();
  const std::string log = commit().log;
  for (std::size_t at = 0; at < end; at += at < 60 ? 4 : 199)
    EXPECT_TRUE(is_damaged(flipped(log, at))) << at;
}

// A power cut keeps any of the unsynced sectors, and any earlier index. The log is also reused.
TEST_F(WriteAheadLog, IsNotDamagedByATornTransaction) {
  database.execute("PRAGMA wal_autocheckpoint = 30");
  std::vector<Files> earlier{commit()};
  for (unsigned seed = 0; seed < 60; ++seed) {
    std::mt19937 random(seed);
    const Files after = commit(random() % 3'000);
    std::string torn = earlier.back().log;
    torn.resize(torn.size() + random() % (after.log.size() - torn.size() + 1));
    torn.replace(0, 32, after.log, 0, 32);  // A new header is synced first.
    for (std::size_t at = 0; at < torn.size(); at += kSector)
      if (random() % 4 != 0) torn.replace(at, kSector, after.log, at, kSector);
    EXPECT_FALSE(is_damaged(torn, earlier.back().index)) << seed;
    EXPECT_FALSE(is_damaged(torn, earlier[random() % earlier.size()].index)) << seed;
    earlier.push_back(after);
  }
}

TEST_F(WriteAheadLog, IsNotDamagedByTheFramesOfARollbackOrByABadIndex) {
  database.execute(
      "PRAGMA cache_size = 10; BEGIN; INSERT INTO rows VALUES (zeroblob(300000)); ROLLBACK");
  commit();
  const auto [log, index] = commit();
  ASSERT_GT(log.size(), 100'000U);
  EXPECT_FALSE(is_damaged(log, index));
  EXPECT_FALSE(is_damaged(log, flipped(index, 18)));
  EXPECT_FALSE(is_damaged(""));
}

// Apple's SQLite keeps an emptied log, which was taken for damage at the second start.
int set_apples_defaults(sqlite3* database, char** /*error*/, const void* /*routines*/) {
  int keeps_log = 1;
  sqlite3_file_control(database, "main", SQLITE_FCNTL_PERSIST_WAL, &keeps_log);
  return sqlite3_exec(database, "PRAGMA journal_size_limit = 32768", nullptr, nullptr, nullptr);
}

void write_and_close(sqlite::Connection file) {
  sqlite::open_for_writing(file, "db", 0);
  file.execute("CREATE TABLE rows (value BLOB)");
}

TEST_F(WriteAheadLog, IsGoneAfterACleanCloseWhateverTheDefaults) {
  const auto extension = reinterpret_cast<void (*)()>(set_apples_defaults);
  sqlite3_auto_extension(extension);
  write_and_close({directory.path("mac"), SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, "mac"});
  sqlite3_cancel_auto_extension(extension);

  EXPECT_FALSE(std::filesystem::exists(directory.path("mac-wal")));
}

TEST_F(WriteAheadLog, IsNotDamagedIfACleanCloseHasEmptiedIt) {
  set_apples_defaults(database.get(), nullptr, nullptr);
  commit();
  { const sqlite::Connection closing = std::move(database); }

  ASSERT_EQ(std::filesystem::file_size(directory.path("db-wal")), 0U);
  EXPECT_EQ(sqlite::damage_in_log(directory.path("db")), std::nullopt);
}

}  // namespace
}  // namespace supervisorring::sqlite_log_check_test
