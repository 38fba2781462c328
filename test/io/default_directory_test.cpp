#include "program/files/default_directory.h"

#include <gtest/gtest.h>

#include <string>

#include "program/files/data_directory.h"
#include "temporary_directory.h"

namespace supervisorring {
namespace {

class DefaultDirectory : public ::testing::Test {
 protected:
  // Starts and stops a node, and returns the name of the node that has created its directory.
  std::string creator(const std::string& node, const std::string& root = "data") {
    const auto chosen =
        choose_default_directory(node, temporary_.path(root), temporary_.path("links"));
    warning_ = chosen.warning;
    const auto directory = DataDirectory::open(chosen.path);
    if (!directory) return directory.error();
    std::string first = directory->read("ring")->value_or(node);
    EXPECT_FALSE(directory->write("ring", first));
    return first;
  }

  testing::TemporaryDirectory temporary_;
  std::string warning_;
};

TEST_F(DefaultDirectory, IsFoundFromAnotherWorkingDirectory) {
  creator("a@h");
  EXPECT_TRUE(warning_.starts_with("this node starts with the empty data directory /")) << warning_;
  creator("a@h", "elsewhere");
  EXPECT_TRUE(warning_.starts_with("this node uses " + temporary_.path("data/a@h"))) << warning_;
  creator("a@h");
  EXPECT_EQ(warning_, "");
}

TEST_F(DefaultDirectory, FollowsARenamedNode) {
  creator("a@h1");
  EXPECT_EQ(creator("a@h2"), "a@h1");
  EXPECT_EQ(creator("b@h3"), "a@h1");
  EXPECT_EQ(temporary_.read("data/b@h3/ring"), "a@h1");
}

TEST_F(DefaultDirectory, OfANeighbourIsLeftAlone) {
  creator("a@h1");
  EXPECT_EQ(creator("b@h1"), "b@h1");
  EXPECT_EQ(creator("c@h2"), "c@h2");
  EXPECT_EQ(creator("b@h2"), "b@h1");
}

TEST_F(DefaultDirectory, OfARunningNodeIsLeftAlone) {
  creator("a@h1");
  const auto running = DataDirectory::open(temporary_.path("data/a@h1"));
  ASSERT_TRUE(running);
  EXPECT_EQ(creator("a@h2"), "a@h2");
}

}  // namespace
}  // namespace supervisorring
