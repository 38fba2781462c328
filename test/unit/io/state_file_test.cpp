// The file `states.db`: its versions, and what happens when it is damaged.
#include "storage/sqlite/state_file.h"

#include <gtest/gtest.h>
#include <sys/wait.h>

#include <climits>
#include <csignal>
#include <thread>

#include "program/files/kept_ring.h"
#include "ring_of_two.h"
#include "storage/checkpoints/frozen_copy.h"
#include "storage/embedded/replica.h"
#include "storage/interface/keys.h"
#include "storage/sqlite/sqlite_query.h"
#include "test_paths.h"

namespace supervisorring::state_file_test {
namespace {

namespace fs = std::filesystem;

class StatesOnDisk : public ::testing::Test {
 protected:
  Result<KeptRing> read_directory() {
    close();
    return read_ring_files(DataDirectory::open(directory.path()).value(), KeptMaps::both);
  }
  void open() {
    file = std::move(read_directory().value().states);
    file->start([](const auto& error) { EXPECT_FALSE(error); });
    replica.emplace("a@h", store::Writer{++writers}, *file);
  }
  void close() {
    if (replica) replica->flush();
    replica.reset();
    file.reset();
  }
  static store::Key key(const Term& id) { return {stored_name({atom("pool"), id}), ""}; }
  void put(const Term& id, const Term& state, store::SideRowEdits edits = {}) {
    const store::Value value = store::Value::of(external_form(state));
    ASSERT_TRUE(
        replica->write({.key = key(id), .state = {{Epoch{1025}, 1, value}}, .edits = edits}, {}));
  }
  Term get(const Term& id) {
    const store::Record record = replica->load(*replica->find(key(id)), store::Loads::all_rows);
    if (record.is_damaged()) return atom("damaged");
    if (record.versions.empty()) return atom("absent");
    return decode_whole(*record.versions[0].value->bytes).value();
  }
  store::Soundness verify() {
    for (;; std::this_thread::yield())
      if (const auto result = file->verify(); result != store::Soundness::unknown) return result;
  }
  std::size_t version() const {
    sqlite::Connection reader(directory.path("states.db"), SQLITE_OPEN_READONLY, "the file");
    return sqlite::number_of(reader, "PRAGMA user_version");
  }
  void copy_fixture(const char* name) {
    fs::copy_file(fs::path(test_paths::kTestDir) / "compat/golden" / name / "states.db",
                  directory.path("states.db"));
  }
  // Changes the occurrence of that number in the file.
  void replace(const std::string& text, const std::string& by, int occurrence = 0) {
    close();
    std::string bytes = directory.read("states.db");
    std::size_t at = bytes.find(text);
    while (occurrence-- > 0) at = bytes.find(text, at + 1);
    directory.file("states.db", bytes.replace(at, by.size(), by));
  }

  // test/compat/golden/README.md describes these states.
  static Term state_in_fixture(int id) {
    return tuple(integer(id), binary(id % 500 == 0 ? std::string(3'000, 'L') : "small"));
  }
  void expect_fixture() {
    EXPECT_EQ(replica->header().copy_state, store::CopyState::whole);
    EXPECT_EQ(replica->header().records, 2'501u);
    for (int id = 1; id <= 2'500; ++id) ASSERT_EQ(get(integer(id)), state_in_fixture(id));
    EXPECT_EQ(get(parse_term("#{tenant => <<\"x\">>, id => 1}").value()), atom("of_a_map"));
    EXPECT_TRUE(replica->clock().covers(replica->find(key(integer(1)))->versions.at(0).dot));
    EXPECT_GT(replica->header().highest_epoch, Epoch::none);
  }

  testing::TemporaryDirectory directory;
  std::unique_ptr<StateFile> file;
  std::optional<store::Replica> replica;
  std::int64_t writers = 0;
};

TEST_F(StatesOnDisk, AreReadAgainWithTheirSideRows) {
  const Term large = binary(std::string(50'000, 'v'));
  const store::SideRow timer{"timer", store::DueTime{7}, "ring"}, reply{"reply", {}, "ok"};
  open();
  put(integer(1), large, {{}, {timer, reply}});
  put(integer(2), atom("small"), {{}, {timer}});
  open();
  ASSERT_TRUE(replica->write({key(integer(2))}, {}));
  open();
  EXPECT_EQ(get(integer(1)), large);
  EXPECT_EQ(get(integer(2)), atom("absent"));
  EXPECT_EQ(*replica->load(*replica->find(key(integer(1))), store::Loads::all_rows)
                 .versions[0]
                 .side_rows.all,
            (std::vector{reply, timer}));
  EXPECT_EQ(replica->due(timer.due, {}, 9).value(),
            (std::vector{store::DueRow{timer.due, key(integer(1)), "timer"}}));
  EXPECT_EQ(fs::status(directory.path("states.db")).permissions(),
            fs::perms::owner_read | fs::perms::owner_write);
}

// Root may write any file, so this takes the connection to which SQLite would fall back.
TEST_F(StatesOnDisk, AreRefusedIfTheyCanOnlyBeRead) {
  open();
  sqlite::Connection reader(directory.path("states.db"), SQLITE_OPEN_READONLY, "the file");
  EXPECT_THROW(sqlite::open_for_writing(reader, "the file", INT_MAX), store::DiskError);
}

TEST_F(StatesOnDisk, AreNeverAbsentBecauseAKeyIsDamaged) {
  const auto id = [](int number) { return binary("account" + std::to_string(number)); };
  open();
  for (int i = 10; i < 50; ++i) put(id(i), integer(i));
  close();
  const std::string intact = directory.read("states.db");
  // The key is in the table and in its index.
  for (const int occurrence : {0, 1})
    for (const char* const damaged : {"account09", "account99"}) {
      close();
      directory.file("states.db", intact);
      replace("account29", damaged, occurrence);
      open();
      for (int i = 10; i < 50; ++i)
        EXPECT_TRUE(get(id(i)) == integer(i) || get(id(i)) == atom("damaged")) << i;
      EXPECT_EQ(replica->corruption().has_value(), get(id(29)) == atom("damaged"));
      EXPECT_EQ(verify(), store::Soundness::corrupt);
    }
  close();
  directory.file("states.db", intact);
  open();
  EXPECT_EQ(verify(), store::Soundness::sound);
}

// The old versions were kept in memory, and a backup failed when they exceeded 256 MiB.
TEST_F(StatesOnDisk, AreBackedUpAsTheyWereWhileAllOfThemChange) {
  constexpr int kStates = 300;
  const auto large = [](int id) { return tuple(integer(id), binary(std::string(1'000'000, 'x'))); };
  for (int id = 0; id < kStates; ++id) {
    if (id % 30 == 0) open();
    put(integer(id), large(id), {{}, {{"timer", store::DueTime{7}, "ring"}}});
  }
  open();
  FrozenCopy copy(*replica);
  replica->before_change([&](const store::Record& record) { copy.keep(*replica, record); });
  for (int id = 0; id < kStates; ++id) put(integer(id), atom("new"));
  std::set<int> ids;
  while (!copy.is_read()) {
    const std::vector<store::Record> page = copy.next_page(*replica).value();
    for (const store::Record& record : page) {
      const auto id = static_cast<int>(child_named(record.key.name)->id.to_int64());
      EXPECT_TRUE(ids.insert(id).second);
      EXPECT_TRUE(*record.versions.at(0).value->bytes == external_form(large(id)));
      EXPECT_EQ(record.versions[0].side_rows.all->at(0).bytes, "ring");
    }
  }
  EXPECT_EQ(std::ssize(ids), kStates);
}

TEST_F(StatesOnDisk, AreCorruptWithAHiddenKeyOrADamagedColumnName) {
  open();
  for (int id = 0; id < 3; ++id) put(integer(id), atom("state"));
  close();
  const std::string intact = directory.read("states.db");
  // The fourth page is the table, and the fifth its index.
  constexpr std::size_t kPage = 8'192, kCells = 4;
  for (const std::size_t at : {3 * kPage + kCells, 4 * kPage + kCells, intact.find("body BLOB")}) {
    std::string bytes = intact;
    --bytes.at(at);
    directory.file("states.db", bytes);
    const auto kept = read_directory();
    ASSERT_FALSE(kept) << at;
    EXPECT_NE(kept.error().find("No other member has a copy"), std::string::npos) << kept.error();
  }
}

TEST_F(StatesOnDisk, OfALoneMemberStopEveryStartWhileTheyAreCorrupt) {
  open();
  put(integer(1), atom("state"));
  replace("SQLite format", "?????????????");
  const std::string corrupt = directory.read("states.db");
  for (int start = 0; start < 2; ++start) {
    const auto kept = read_directory();
    ASSERT_FALSE(kept);
    EXPECT_NE(kept.error().find("No other member has a copy. Put back"), std::string::npos);
  }
  EXPECT_EQ(directory.read("states.db"), corrupt);
  directory.file(kViewFileName, write_view_file({}));
  directory.file("states.db", "");
  EXPECT_FALSE(read_directory()) << "a file that was cut to nothing is no new one";
}

TEST_F(StatesOnDisk, ThatAreCondemnedLeaveAPartialReplicaAtEveryStart) {
  testing::write_ring_of_two(directory);
  open();
  put(integer(1), atom("state"));
  file->condemn();
  for (int start = 0; start < 2; ++start) {
    open();
    EXPECT_EQ(replica->header().copy_state, store::CopyState::partial);
  }
  EXPECT_TRUE(fs::exists(directory.path("states.db.damaged")));
  EXPECT_FALSE(fs::exists(directory.path("states.db.damaged.1")));
}

TEST_F(StatesOnDisk, ThatAreCondemnedAndForgottenLeaveANewStore) {
  open();
  file->condemn();
  close();
  forget_store(DataDirectory::open(directory.path()).value());
  open();
  EXPECT_EQ(replica->header().copy_state, store::CopyState::empty);
}

TEST_F(StatesOnDisk, AreReadFromTheLogAfterATransactionLargerThanTheCache) {
  const auto state = [](int id) { return binary(std::string(900'000, static_cast<char>(id))); };
  open();
  for (int id = 0; id < 6; ++id) put(integer(id), state(id));
  replica->flush();
  replica.emplace("a@h", store::Writer{++writers}, *file);
  for (int id = 0; id < 6; ++id) EXPECT_TRUE(get(integer(id)) == state(id)) << id;
}

TEST_F(StatesOnDisk, TakeNoMoreBytesPerSaveAfterManyWritersHaveLeft) {
  open();
  const auto bytes_of_a_save = [&](std::int64_t departed) {
    store::Header header = replica->header();
    for (std::int64_t i = 1; i <= departed; ++i) header.clock.raise({store::Writer{i << 40}, 99});
    header.history.raise_horizon(header.clock);
    file->write({.header = store::encode_header(header)});
    file->wait();
    replica.emplace("a@h", store::Writer{++writers}, *file);
    const auto before = fs::file_size(directory.path("states.db-wal"));
    put(integer(1), atom("state"));
    replica->flush();
    return fs::file_size(directory.path("states.db-wal")) - before;
  };
  const auto at_first = bytes_of_a_save(0);
  EXPECT_EQ(bytes_of_a_save(3'650), at_first);
}

TEST_F(StatesOnDisk, KeepTheRowsOfALongIdInVersion5) {
  const Term id = binary(std::string(300, 'i'));
  for (const char* const fixture : {"states-4-long-id", "states-5"}) {
    close();
    fs::remove(directory.path("states.db"));
    copy_fixture(fixture);
    open();
    replica->step({});
    open();

    EXPECT_EQ(version(), 5u);
    EXPECT_EQ(get(id), binary(std::string(2'000, 's')));
    const auto due = replica->due(store::DueTime{9}, {}, 9).value();
    ASSERT_EQ(due.size(), 1u) << fixture;
    EXPECT_EQ(replica->owner_of(due[0].key), key(id));
  }
}

// Release 0.7 would not find those rows, and can open any other file after a rollback.
TEST_F(StatesOnDisk, GetVersion5WithTheFirstRowOfALongId) {
  const Term id = binary(std::string(300, 'i'));
  open();
  put(integer(1), atom("state"), {{}, {{"k1", {}, "x"}}});
  put(id, atom("state"));
  open();
  EXPECT_EQ(version(), 4u);

  put(id, atom("state"), {{}, {{"k1", {}, "x"}}});
  replica->flush();
  EXPECT_EQ(version(), 5u);
}

TEST_F(StatesOnDisk, OfVersion4OpenWithTheirJournal) {
  copy_fixture("states-4");
  open();
  expect_fixture();
  EXPECT_EQ(replica->due(store::DueTime{7}, {}, 9).value(),
            (std::vector{store::DueRow{store::DueTime{7}, key(integer(500)), "timer"}}));
}

TEST_F(StatesOnDisk, OfVersion3Open) {
  copy_fixture("states-3");
  open();
  expect_fixture();
}

TEST_F(StatesOnDisk, OfVersion2Open) {
  copy_fixture("states-2");
  open();
  expect_fixture();
}

TEST_F(StatesOnDisk, OfVersion1AreMigratedAlsoWhenKilledMidway) {
  copy_fixture("states-1");
  for (int kills = 0; kills < 2; ++kills) {
    const pid_t child = fork();
    if (child == 0) {
      const StateFile migrated(directory.path(), store::CopyState::empty, [] { raise(SIGKILL); });
      _exit(0);
    }
    int status = 0;
    waitpid(child, &status, 0);
    ASSERT_TRUE(WIFSIGNALED(status));
  }
  open();
  expect_fixture();
}

TEST_F(StatesOnDisk, OfVersion1KeepADamagedLargeStateAsDamaged) {
  copy_fixture("states-1");
  replace(std::string(2'000, 'L'), "M");
  open();
  int damaged = 0;
  for (int id = 500; id <= 2'500; id += 500) damaged += get(integer(id)) == atom("damaged") ? 1 : 0;
  EXPECT_EQ(damaged, 1);
}

}  // namespace
}  // namespace supervisorring::state_file_test
