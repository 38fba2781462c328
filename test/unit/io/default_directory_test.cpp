#include "program/files/default_directory.h"

#include <gtest/gtest.h>

#include <string>

#include "program/files/data_directory.h"
#include "temporary_directory.h"

namespace supervisorring {
namespace {

class DefaultDirectory : public ::testing::Test {
 protected:
  // Starts and stops a node. Returns its directory below the temporary one, or the error.
  std::string start(const std::string& node, const std::string& option = "") {
    const auto chosen = choose_directory(option.empty() ? "" : temporary_.path(option), node,
                                         temporary_.path("data"), temporary_.path("links"));
    if (!chosen) return chosen.error();
    EXPECT_TRUE(DataDirectory::open(chosen->path));
    return std::filesystem::relative(chosen->path, temporary_.path());
  }
  bool names(const std::string& error, const std::string& directory) const {
    return error.ends_with(
        temporary_.path(directory) +
        " seems to have its data. Set --data-dir to the directory that it is to use");
  }

  testing::TemporaryDirectory temporary_;
};

TEST_F(DefaultDirectory, TheOneThatRelease09HasLinkedIsNamed) {
  start("a@h", "elsewhere");
  std::filesystem::create_directory(temporary_.path("links"));
  std::filesystem::create_directory_symlink(temporary_.path("elsewhere"),
                                            temporary_.path("links/a@h"));
  EXPECT_TRUE(names(start("a@h"), "elsewhere"));
  EXPECT_EQ(start("a@h", "data/a@h"), "data/a@h");
  EXPECT_EQ(start("a@h"), "data/a@h");
}

TEST_F(DefaultDirectory, ThatOfAFormerNameIsNamed) {
  EXPECT_EQ(start("a@h1"), "data/a@h1");
  EXPECT_TRUE(names(start("a@h2"), "data/a@h1"));
  EXPECT_TRUE(names(start("b@h3"), "data/a@h1"));
  EXPECT_EQ(start("a@h2", "data/a@h1"), "data/a@h1");
}

TEST_F(DefaultDirectory, ANodeDoesNotStartEmptyAboveIt) {
  start("a@h1");
  EXPECT_TRUE(names(start("a@h1", "data"), "data/a@h1"));
  EXPECT_TRUE(names(start("a@h2", "data"), "data/a@h1"));
}

TEST_F(DefaultDirectory, OfANeighbourIsLeftAlone) {
  start("a@h1");
  EXPECT_EQ(start("b@h1"), "data/b@h1");
  EXPECT_EQ(start("c@h2"), "data/c@h2");
}

TEST_F(DefaultDirectory, OfARunningNodeIsLeftAlone) {
  start("a@h1");
  const auto running = DataDirectory::open(temporary_.path("data/a@h1"));
  ASSERT_TRUE(running);
  EXPECT_EQ(start("a@h2"), "data/a@h2");
}

}  // namespace
}  // namespace supervisorring
