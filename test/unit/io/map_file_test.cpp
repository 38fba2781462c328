// A replicated map on disk: what is wrong with it is one line, and nothing is lost.
#include "storage/sqlite/map_file.h"

#include <gtest/gtest.h>
#include <sqlite3.h>
#include <sys/resource.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>

#include "program/files/kept_ring.h"
#include "ring_of_two.h"
#include "temporary_directory.h"
#include "test_paths.h"

namespace supervisorring {
namespace {

using testing::TemporaryDirectory;

class MapFileTest : public ::testing::Test {
 protected:
  std::unique_ptr<MapFile> open() {
    return std::get<std::unique_ptr<MapFile>>(MapFile::open(directory.path()));
  }
  std::size_t rows_in() { return std::get<std::vector<replica::Row>>(open()->read_all()).size(); }
  Result<KeptRing> read_directory() {
    return read_ring_files(DataDirectory::open(directory.path()).value(), KeptMaps::both);
  }
  std::string bytes_of(const std::string& name) {
    std::ifstream file(directory.path(name), std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }
  void start(MapFile& file) {
    file.start([this](std::int64_t number) { written.set_value(number); },
               [this](const std::string& line) { log.push_back(line); }, gather);
  }
  static std::vector<replica::Row> rows(int first, int last, std::size_t size) {
    std::vector<replica::Row> all;
    for (int i = first; i <= last; ++i)
      all.push_back({integer(i), Term::binary(std::string(size, 'x'))});
    return all;
  }
  void execute(const char* sql) {
    sqlite3* database = nullptr;
    sqlite3_open(directory.path("children.db").c_str(), &database);
    EXPECT_EQ(sqlite3_exec(database, sql, nullptr, nullptr, nullptr), SQLITE_OK);
    sqlite3_close(database);
  }

  TemporaryDirectory directory;
  std::chrono::milliseconds gather{0};
  std::promise<std::int64_t> written;
  std::vector<std::string> log;  // read when the file is closed
};

TEST_F(MapFileTest, WhatWasWrittenIsReadAgain) {
  auto file = open();
  start(*file);
  file->write(3, rows(1, 3, 10));
  EXPECT_EQ(written.get_future().get(), 3);
  written = {};
  file->write(4, {{integer(2), std::nullopt}});
  file.reset();
  EXPECT_EQ(rows_in(), 2u);
  EXPECT_TRUE(log.empty());
}

TEST_F(MapFileTest, OnlyItsOwnerMayReadIt) {
  auto file = open();
  start(*file);
  file->write(1, rows(1, 1, 10));
  written.get_future().get();
  for (const char* name : {"children.db", "children.db-wal"})
    EXPECT_EQ(std::filesystem::status(directory.path(name)).permissions(),
              std::filesystem::perms::owner_read | std::filesystem::perms::owner_write)
        << name;
}

TEST_F(MapFileTest, WhatComesSoonAfterEachOtherIsWrittenAtOnce) {
  auto file = open();
  gather = std::chrono::hours(1);
  start(*file);
  file->write(1, rows(1, 1, 10));
  file->write(2, rows(2, 2, 10));
  file.reset();
  EXPECT_EQ(written.get_future().get(), 2);  // a promise can be kept once only
  EXPECT_EQ(rows_in(), 2u);
}

TEST_F(MapFileTest, AFullDiskIsOneLineAndIsMadeUpForLater) {
  auto file = open();
  start(*file);
  std::signal(SIGXFSZ, SIG_IGN);
  rlimit before{};
  getrlimit(RLIMIT_FSIZE, &before);
  rlimit full = before;
  full.rlim_cur = 100'000;
  setrlimit(RLIMIT_FSIZE, &full);
  file->write(1, rows(1, 50, 10'000));
  auto done = written.get_future();
  // It tries again each second.
  EXPECT_EQ(done.wait_for(std::chrono::milliseconds(1500)), std::future_status::timeout);
  EXPECT_NE(file->failure().find("children.db is not written: "), std::string::npos);
  setrlimit(RLIMIT_FSIZE, &before);
  EXPECT_EQ(done.get(), 1);
  EXPECT_EQ(file->failure(), "");
  file.reset();
  ASSERT_EQ(log.size(), 2u);
  EXPECT_NE(log[0].find("is not written: "), std::string::npos) << log[0];
  EXPECT_EQ(log[1], "the list of children is written again");
  EXPECT_EQ(rows_in(), 50u);
}

TEST_F(MapFileTest, ACorruptFileIsSetAsideWithItsLog) {
  testing::write_ring_of_two(directory);
  for (const std::string& name : std::vector<std::string>{"children.db", "states.db"}) {
    directory.file(name, std::string(5000, 'x'));
    directory.file(name + "-wal", "the latest rows");
    const auto kept = read_directory();
    ASSERT_TRUE(kept) << kept.error();
    ASSERT_EQ(kept->warnings.size(), 1u);
    EXPECT_NE(kept->warnings[0].find("file is not a database; it is kept as "), std::string::npos);
    EXPECT_EQ(bytes_of(name + ".damaged-wal"), "the latest rows");
  }
  execute("INSERT INTO rows VALUES (x'00', x'00', 0)");
  EXPECT_NE(read_directory()->warnings.at(0).find("holds a row that is no term"),
            std::string::npos);
}

TEST_F(MapFileTest, ACorruptFileStopsEveryStartOfALoneMember) {
  const std::string noise(5000, 'x');
  directory.file("children.db", noise);
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto kept = read_directory();
    ASSERT_FALSE(kept);
    EXPECT_NE(kept.error().find("or delete children.db* and use"), std::string::npos);
  }
  EXPECT_EQ(bytes_of("children.db"), noise);
}

TEST_F(MapFileTest, ADamagedKeyOrValueIsNeverRead) {
  auto file = open();
  ASSERT_EQ(file->read_all().index(), 0u);
  start(*file);
  file->write(1, {{atom("some_key"), atom("some_value")}});
  file.reset();
  const std::string intact = bytes_of("children.db");
  for (const char* const text : {"some_key", "some_value"}) {
    directory.file("children.db", std::string(intact).replace(intact.find(text), 1, "r"));
    const auto kept = read_directory();
    ASSERT_FALSE(kept);
    EXPECT_NE(kept.error().find("holds a row with a wrong checksum"), std::string::npos);
  }
  testing::write_ring_of_two(directory);
  for (int start = 0; start < 2; ++start) {
    const auto kept = read_directory();
    ASSERT_EQ(kept->children.rows.size(), 1u);
    EXPECT_EQ(kept->children.rows[0].key, atom(kLostRow)) << "it is copied from the other member";
  }
}

TEST_F(MapFileTest, AHiddenRowOrADamagedColumnNameIsCorruption) {
  auto file = open();
  ASSERT_EQ(file->read_all().index(), 0u);
  start(*file);
  file->write(1, rows(1, 3, 10));
  file.reset();
  const std::string intact = bytes_of("children.db");
  const std::size_t cells_of_second_page = intact.size() / 2 + 4;
  for (const std::size_t at : {cells_of_second_page, intact.rfind("checksum")}) {
    std::string bytes = intact;
    --bytes.at(at);
    directory.file("children.db", bytes);
    const auto kept = read_directory();
    ASSERT_FALSE(kept);
    EXPECT_NE(kept.error().find("No other member has a copy"), std::string::npos) << kept.error();
  }
}

TEST_F(MapFileTest, ANewOneIgnoresWhatAnInterruptedCreationHasLeft) {
  std::ofstream(directory.path("children.db.new")) << "half a file";
  EXPECT_EQ(rows_in(), 0U);
  EXPECT_FALSE(std::filesystem::exists(directory.path("children.db.new")));
  EXPECT_EQ(std::filesystem::status(directory.path("children.db")).permissions(),
            std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
}

TEST_F(MapFileTest, ANewOneIgnoresTheLogOfADeletedOne) {
  Bytes log_of_old;
  {
    const auto old = open();
    start(*old);
    old->write(1, rows(1, 3, 10));
    written.get_future().wait();
    log_of_old = bytes_of("children.db-wal");
  }
  ASSERT_FALSE(log_of_old.empty());
  std::filesystem::remove(directory.path("children.db"));
  std::ofstream(directory.path("children.db-wal"), std::ios::binary) << log_of_old;

  EXPECT_EQ(rows_in(), 0U);
}

TEST_F(MapFileTest, BothVersionsHaveTheSameRows) {
  const auto rows_of = [](const char* fixture) {
    const TemporaryDirectory copy;
    std::filesystem::copy_file(
        std::filesystem::path(test_paths::kTestDir) / "compat/golden" / fixture / "children.db",
        copy.path("children.db"));
    const auto kept = read_ring_files(DataDirectory::open(copy.path()).value(), KeptMaps::children);
    std::vector<Term> all;
    for (const auto& [key, value] : kept.value().children.rows) all.push_back(tuple(key, *value));
    return all;
  };
  EXPECT_GT(rows_of("data-0.2").size(), 2u);
  EXPECT_EQ(rows_of("data-0.2"), rows_of("children-2"));
}

TEST_F(MapFileTest, ALaterVersionIsRefusedAndLeftAlone) {
  open();
  execute("PRAGMA user_version = 3");
  const std::string before = bytes_of("children.db");
  const auto kept = read_directory();
  ASSERT_FALSE(kept);
  EXPECT_NE(kept.error().find("has version 3, and this program knows version 2"),
            std::string::npos);
  EXPECT_EQ(bytes_of("children.db"), before);
}

TEST_F(MapFileTest, AFileThatIsLockedOrCannotGrowStopsTheStartAndStays) {
  auto file = open();
  start(*file);
  file->write(1, rows(1, 20, 10));
  file.reset();
  const auto expect_refusal = [&] {
    EXPECT_FALSE(read_directory());
    EXPECT_FALSE(std::filesystem::exists(directory.path("children.db.damaged")));
  };
  sqlite3* other = nullptr;
  sqlite3_open(directory.path("children.db").c_str(), &other);
  ASSERT_TRUE(sqlite::execute(other, "PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE"));
  expect_refusal();
  sqlite3_close(other);

  std::signal(SIGXFSZ, SIG_IGN);
  rlimit before{};
  getrlimit(RLIMIT_FSIZE, &before);
  const rlimit full{100, before.rlim_max};
  setrlimit(RLIMIT_FSIZE, &full);
  const bool started = read_directory().ok();
  setrlimit(RLIMIT_FSIZE, &before);
  EXPECT_FALSE(started);
  EXPECT_EQ(read_directory()->children.rows.size(), 20u);
}

}  // namespace
}  // namespace supervisorring
