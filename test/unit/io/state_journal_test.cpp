// The journal of `states.db`, and the purge of deleted states.
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <csignal>
#include <random>
#include <thread>

#include "storage/embedded/memory_disk.h"
#include "storage/sqlite/sqlite_log_check.h"
#include "storage/sqlite/state_file.h"
#include "temporary_directory.h"
#include "test_paths.h"

namespace supervisorring::state_journal_test {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kFrameBytes = 24 + 8'192;

// While it exists, no file can be written beyond that size.
class FullDisk {
 public:
  explicit FullDisk(rlim_t bytes) : handler_(std::signal(SIGXFSZ, SIG_IGN)) {
    getrlimit(RLIMIT_FSIZE, &before_);
    const rlimit limit{bytes, before_.rlim_max};
    setrlimit(RLIMIT_FSIZE, &limit);
  }
  ~FullDisk() {
    setrlimit(RLIMIT_FSIZE, &before_);
    std::signal(SIGXFSZ, handler_);
  }

 private:
  sighandler_t handler_;
  rlimit before_{};
};

// Returns what each kind of read finds, up to `most` rows of each.
std::vector<std::string> reads_of(store::Disk& disk, const store::Key& key = {},
                                  store::Position position = {}, std::size_t most = SIZE_MAX) {
  std::vector<std::string> found{disk.header()};
  std::vector<store::Position> large;
  std::size_t count = 0;
  const auto add = [&](std::string text) {
    found.push_back(std::move(text));
    return ++count % most != 0;
  };
  const auto add_row = [&](store::Row&& row) {
    if (!row.body) large.push_back(row.position);
    return add(row.key.name + row.head + (row.body ? *row.body : "large"));
  };
  disk.rows_from(key, add_row);
  disk.rows_after(position, add_row);
  disk.side_rows_from({key}, [&](store::StoredSideRow&& row) {
    return add(row.id.key.name + row.id.branch + row.id.name + row.sealed);
  });
  for (const char* const branch : {"0", "1"})
    for (const char* const name : {"0", "1"})
      found.push_back(disk.side_row({key, branch, name}).value_or(store::StoredSideRow{}).sealed);
  disk.due_after({store::DueTime{1}, key}, [&](store::DueRow&& row) {
    return add(std::to_string(static_cast<std::int64_t>(row.due)) + row.key.name + row.name);
  });
  for (const store::Position each : large) found.push_back(*disk.body(each));
  return found;
}

class StateJournal : public ::testing::Test {
 protected:
  void open() {
    file.reset();
    ASSERT_EQ(sqlite::damage_in_log(directory.path("states.db")), std::nullopt);
    file.emplace(directory.path(), store::CopyState::empty, nullptr);
    file->start([this](const auto& result) { error = result; });
    header = store::decode_header(file->header()).value();
  }
  // Leaves the files as a killed program would. The write lock keeps a purge from changing the log.
  void kill() {
    std::string database, log;
    {
      sqlite::Connection lock = connect();
      lock.execute("PRAGMA busy_timeout = 60000; BEGIN IMMEDIATE");
      log = directory.read("states.db-wal");
      database = directory.read("states.db");
    }
    file.reset();
    directory.file("states.db", database);
    directory.file("states.db-wal", log);
  }
  sqlite::Connection connect() { return {directory.path("states.db"), SQLITE_OPEN_READWRITE, ""}; }
  std::size_t number_of(const char* sql) {
    sqlite::Connection connection = connect();
    return sqlite::number_of(connection, sql);
  }
  void copy_version_3() {
    fs::copy_file(test_paths::golden("states-3/states.db"), directory.path("states.db"));
  }

  static store::Key key(std::size_t id) { return {"key" + std::to_string(id), ""}; }
  // An empty state makes a tombstone.
  void put(std::size_t id, std::string state) {
    const store::Dot dot{store::Writer{1}, header.clock.of(store::Writer{1}) + 1};
    store::Record record{key(id)};
    record.seen.raise(dot);
    if (!state.empty()) record.versions = {{dot, Epoch{1}, 1, store::Value::of(std::move(state))}};
    header.clock.raise(dot);
    record.position = header.history.add(record.seen, 16);
    next.rows.push_back(store::to_row(record));
  }
  bool commit() {
    next.header = store::encode_header(header);
    file->write(next);
    file->wait();
    if (!error) model.write(std::exchange(next, {}));
    return !error;
  }
  std::size_t below(std::size_t limit) { return random() % limit; }
  void change_at_random() {
    const std::size_t id = below(40), kind = below(100);
    if (kind < 50) return put(id, std::string(below(kind == 0 ? 200'000 : 2'000), 's'));
    if (kind < 60) return next.rows.push_back(erasure_of(id));
    const store::SideRowId row{key(id), std::to_string(below(2)), std::to_string(below(2))};
    if (kind < 75) return next.side_rows.push_back({row});
    next.side_rows.push_back({row, static_cast<store::DueTime>(below(4)), std::to_string(kind)});
  }
  store::Row erasure_of(std::size_t id) {
    return store::to_row({.key = key(id), .position = header.history.add({}, 16)});
  }

  std::string all_bytes() { return directory.read("states.db-wal") + directory.read("states.db"); }
  std::size_t log_size() { return fs::file_size(directory.path("states.db-wal")); }
  static std::string repeated(const std::string& word, std::size_t bytes) {
    std::string text = word;
    while (text.size() < bytes) text += text;
    return text.substr(0, bytes);
  }
  // Saves states of many sizes several times, and then deletes those with the word "secret".
  void save_and_delete() {
    constexpr std::size_t kIds = 900;
    const auto is_kept = [](std::size_t id) { return id % 4 == 0; };
    for (std::size_t i = 1; i <= 4 * kIds; ++i) {
      const std::size_t id = below(kIds), bytes = 20 + below(id % 3 == 0 ? 30'000 : 600);
      put(id, repeated(is_kept(id) ? "public" : "secret", bytes));
      if (i % 100 == 0) commit();
    }
    for (std::size_t id = 0; id < kIds; ++id)
      if (!is_kept(id)) put(id, "");
    ASSERT_TRUE(commit());
  }
  void expect_purge(
      std::size_t most_bytes, const std::function<void()>& meanwhile = [] {}) {
    const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    for (const std::size_t before = log_size();
         log_size() >= before && std::chrono::steady_clock::now() < until; meanwhile())
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    while (all_bytes().find("secret") != std::string::npos) {
      ASSERT_LT(std::chrono::steady_clock::now(), until);
      std::this_thread::sleep_for(std::chrono::milliseconds(200));
    }
    EXPECT_LT(all_bytes().size(), most_bytes);
  }

  testing::TemporaryDirectory directory;
  std::optional<store::DiskError> error;
  std::optional<StateFile> file;
  store::MemoryDisk model;
  store::Header header;
  store::Transaction next;
  // `--gtest_shuffle --gtest_repeat=100` tries other seeds.
  std::mt19937 random{static_cast<unsigned>(
      ::testing::GTEST_FLAG(shuffle) ? ::testing::UnitTest::GetInstance()->random_seed() : 1)};
};

TEST_F(StateJournal, IsInvisibleToReadsThroughKillsStopsAndFullDisks) {
  open();
  for (int round = 0; round < 400; ++round) {
    for (std::size_t left = 1 + below(8); left > 0; --left) change_at_random();
    if (round > 0 && below(10) == 0) {
      const FullDisk full(0);
      put(0, "is repeated");
      ASSERT_FALSE(commit());
    } else {
      ASSERT_TRUE(commit()) << error->text;
      const std::size_t fault = below(50);
      if (fault < 2) kill();
      if (fault < 3) open();
    }
    const store::Key from = key(below(40));
    const store::Position after = header.history.last() + -static_cast<std::int64_t>(below(80));
    const std::size_t most = 1 + below(60);
    ASSERT_TRUE(reads_of(*file, from, after, most) == reads_of(model, from, after, most)) << round;
  }
}

TEST_F(StateJournal, TakesOnePageForASmallCommit) {
  open();
  for (std::size_t id = 0; id < 1'000; ++id) put(id, std::string(100, 'a'));
  commit();
  put(0, std::string(100'000, 'a'));
  commit();
  const std::size_t before = log_size();
  for (int i = 0; i < 20; ++i) {
    for (int row = 0; row < 4; ++row) put(below(1'000), std::string(100, 'b'));
    commit();
  }
  EXPECT_LE(log_size() - before, 22 * kFrameBytes);
}

TEST_F(StateJournal, IsBypassedByALargeState) {
  open();
  put(1, std::string(1'000'000, 'a'));
  commit();
  EXPECT_EQ(number_of("SELECT count(*) FROM records"), 1u);
  EXPECT_LT(log_size(), 1'200'000u);
}

TEST_F(StateJournal, HasABoundedNumberOfRowsAndBytes) {
  open();
  for (std::size_t id = 1; id <= 5'000; ++id) {
    put(id, "small");
    if (id % 500 == 0) commit();
  }
  EXPECT_GE(number_of("SELECT count(*) FROM records"), 5'000u - 2'048);
  for (std::size_t i = 1; i <= 1'000; ++i) {
    put(i % 50, std::string(5'000, 'a'));
    if (i % 50 == 0) commit();
  }
  EXPECT_LT(number_of("SELECT sum(length(sealed)) FROM journal"), 2'200'000u);
}

TEST_F(StateJournal, ThatIsDamagedMakesTheFileCorrupt) {
  for (const char* const damage :
       {"DELETE FROM journal WHERE slot = 1", "DELETE FROM journal",
        "UPDATE journal SET sealed = (SELECT sealed FROM journal WHERE slot = 1)",
        "UPDATE journal SET sealed = replace(sealed, 'aab', 'abb')"}) {
    for (const auto& entry : fs::directory_iterator(directory.path())) fs::remove(entry);
    open();
    put(1, std::string(10'000, 'a') + "b");
    commit();
    kill();
    connect().execute(damage);
    try {
      open();
      ADD_FAILURE() << damage;
    } catch (const store::DiskError& refusal) { EXPECT_TRUE(refusal.is_corrupt) << refusal.text; }
  }
}

TEST_F(StateJournal, SurvivesAStopOnAFullDisk) {
  open();
  put(1, "state");
  commit();
  {
    const FullDisk full(0);
    file.reset();
  }
  open();
  EXPECT_EQ(reads_of(*file), reads_of(model));
}

using DeletedStates = StateJournal;

TEST_F(DeletedStates, LeaveTheFilesWhileOthersAreSaved) {
  open();
  save_and_delete();
  expect_purge(2'500'000, [this] {
    put(0, "public");
    commit();
  });
  kill();
  open();
  EXPECT_TRUE(reads_of(*file) == reads_of(model));
  EXPECT_EQ(number_of("SELECT integrity_check = 'ok' FROM pragma_integrity_check"), 1u);
}

TEST_F(DeletedStates, LeaveTheFileAtAStop) {
  open();
  save_and_delete();
  file.reset();
  EXPECT_EQ(all_bytes().find("secret"), std::string::npos);
  EXPECT_LT(all_bytes().size(), 2'500'000u);
}

// SQLite seldom leaves a copy there, so the test plants one. The fourth page has the records.
TEST_F(DeletedStates, LeaveTheUnallocatedPartOfAPage) {
  open();
  put(1, "public");
  commit();
  file.reset();
  directory.file("states.db", all_bytes().replace(3 * 8'192 + 100, 6, "secret"));
  open();
  put(2, "public");
  commit();
  file.reset();
  EXPECT_EQ(all_bytes().find("secret"), std::string::npos);
}

TEST_F(DeletedStates, LeaveTheJournalAndTheLogAfterAKill) {
  open();
  put(1, repeated("secret", 12'000));
  commit();
  put(1, "");
  commit();
  kill();
  open();
  expect_purge(100'000);
}

TEST_F(DeletedStates, LeaveTheFileOfAnEarlierRelease) {
  copy_version_3();
  connect().execute(
      "PRAGMA secure_delete = FAST;"
      "CREATE TABLE old AS SELECT replace(hex(zeroblob(9000)), '0', 'secret'); DROP TABLE old");
  directory.file("states.db.new", "the copy of a start that was killed");
  open();
  EXPECT_EQ(file->warning(), std::nullopt);
  EXPECT_EQ(all_bytes().find("secret"), std::string::npos);
  EXPECT_EQ(fs::status(directory.path("states.db")).permissions(),
            fs::perms::owner_read | fs::perms::owner_write);
  save_and_delete();
  expect_purge(3'000'000);
}

using StatesOfVersion3 = StateJournal;

TEST_F(StatesOfVersion3, OpenWithAWarningIfThereIsNoRoomForACopy) {
  copy_version_3();
  {
    const FullDisk full(100'000);
    open();
  }
  EXPECT_TRUE(file->warning());
  EXPECT_FALSE(fs::exists(directory.path("states.db.new")));
  put(1, "state");
  ASSERT_TRUE(commit());
  const auto before = reads_of(*file);
  kill();
  open();
  EXPECT_EQ(file->warning(), std::nullopt);
  EXPECT_TRUE(reads_of(*file) == before);
}

}  // namespace
}  // namespace supervisorring::state_journal_test
