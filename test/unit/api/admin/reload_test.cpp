// Reloads on a simulated BEAM member, which acknowledges its writes from memory.
#include <gtest/gtest.h>

#include "sim_cluster.h"

namespace supervisorring::reload_test {
namespace {

const std::string kMember = "a@h1", kChild = "c1";

class AReload : public testing::Test {
 protected:
  AReload() {
    cluster.start_beam(kMember, {});
    cluster.advance(std::chrono::seconds(5));
  }
  Term reload(int generation) { return cluster.rpc(kMember, "reload", {integer(generation)}); }
  // The restarted child reads the store.
  std::optional<std::int64_t> saved_count() {
    cluster.advance(std::chrono::seconds(2));
    cluster.crash_child(kMember, kChild);
    return cluster.count(kMember, kChild);
  }

  sim::SimCluster cluster{{.children = 1,
                           .definition_after = [] { return std::chrono::milliseconds(1); },
                           .keeps_list = true,
                           .saves = true,
                           .registered = false,
                           .states_on_disk = true,
                           .has_files = true,
                           .longest_write = std::chrono::milliseconds(50)}};
};

TEST_F(AReload, KeepsTheLastWrite) {
  for (int generation = 1; generation <= 10; ++generation) {
    ASSERT_EQ(cluster.increment(kMember, kChild), generation);
    ASSERT_EQ(reload(generation), atom("ok"));
    ASSERT_EQ(saved_count(), generation);
  }
}

TEST_F(AReload, IsRefusedWhileTheDiskHangs) {
  cluster.set_disk_fault(kMember, sim::DiskFault::hangs);
  ASSERT_EQ(cluster.increment(kMember, kChild), 1);
  EXPECT_NE(to_text(reload(1)).find("the disk fails or hangs"), std::string::npos);

  cluster.set_disk_fault(kMember, sim::DiskFault::none);
  cluster.advance(std::chrono::seconds(2));
  EXPECT_EQ(reload(1), atom("ok"));
  EXPECT_EQ(saved_count(), 1);
}

}  // namespace
}  // namespace supervisorring::reload_test
