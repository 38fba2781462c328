#include "program/files/store_change.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "temporary_directory.h"

namespace supervisorring {
namespace {

TEST(StoreChange, TheNewestFileTellsWhichStoreRelease04UsedLast) {
  testing::TemporaryDirectory temporary;
  const auto start = [&](KeptMaps maps) {
    return read_ring_files(DataDirectory::open(temporary.path()).value(), maps);
  };
  ASSERT_TRUE(start(KeptMaps::both));
  const std::string record =
      temporary.file("database", postgres::write_identity_file({"db:/app/ring", "tables"}));
  const auto now = std::filesystem::last_write_time(record);

  std::filesystem::last_write_time(record, now - std::chrono::hours(1));
  EXPECT_EQ(start(KeptMaps::both).value().warnings.size(), 1U);

  std::filesystem::last_write_time(record, now + std::chrono::hours(1));
  EXPECT_NE(start(KeptMaps::both).error().find("PostgreSQL (db:/app/ring)"), std::string::npos);
  EXPECT_EQ(start(KeptMaps::none).value().store_record.tables.identity, "tables");

  std::filesystem::last_write_time(record, now - std::chrono::hours(1));
  EXPECT_FALSE(start(KeptMaps::both));
}

}  // namespace
}  // namespace supervisorring
