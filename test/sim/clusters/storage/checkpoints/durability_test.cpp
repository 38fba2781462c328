// When a checkpoint is acknowledged, on whole members whose disks are slow.
#include <gtest/gtest.h>

#include "sim_cluster.h"

namespace supervisorring::durability_test {
namespace {

using sim::SimCluster;
using std::chrono::milliseconds;
using std::chrono::seconds;

const std::vector<std::string> kNames{"n1@h1", "n2@h2", "n3@h3"};

void start_all(SimCluster& cluster) {
  for (const std::string& name : kNames) cluster.start(name, name == kNames[0] ? "" : kNames[0]);
  cluster.advance(seconds(15));
}

// Returns for how long before the power cut increments were acknowledged that are lost.
Duration lost_in_a_power_cut(bool sync, Duration write_takes, int increments) {
  sim::SimClusterOptions options{
      .children = 1, .partitions = PartitionPolicy::quorum, .keeps_list = true, .saves = true};
  options.list_sync = write_takes;
  options.states_on_disk = true;
  options.sync = sync;
  SimCluster cluster(options);
  start_all(cluster);
  std::vector<Instant> acknowledged;
  for (int i = 1; i <= increments; ++i) {
    EXPECT_EQ(cluster.increment(kNames[0], "c1"), i);
    acknowledged.push_back(cluster.network().time().now);
  }
  for (const std::string& name : kNames) cluster.crash(name);
  start_all(cluster);
  const auto kept = static_cast<std::size_t>(cluster.count(kNames[0], "c1").value_or(0));
  return kept == acknowledged.size() ? Duration::min()
                                     : acknowledged.back() - acknowledged.at(kept);
}

TEST(Durability, APowerCutTakesAtMostTheLastTenthOfASecondHoweverSlowTheDisks) {
  for (const Duration write_takes : {milliseconds(30), milliseconds(700)})
    for (const int increments : {1, 50, 333})
      EXPECT_LE(lost_in_a_power_cut(false, write_takes, increments), store::kMaxUnsyncedTime);
}

TEST(Durability, WithSyncAPowerCutTakesNothing) {
  EXPECT_EQ(lost_in_a_power_cut(true, milliseconds(700), 5), Duration::min());
  EXPECT_NE(lost_in_a_power_cut(false, milliseconds(700), 5), Duration::min());
}

// A member that started first had a higher view, so its one write outranked twenty.
TEST(Durability, TheLongerHistorySurvivesAStartInAnotherOrder) {
  sim::SimClusterOptions options{.children = 0,
                                 .partitions = PartitionPolicy::keep_all,
                                 .keeps_list = true,
                                 .registered = false};
  options.has_conflict = false;
  options.states_on_disk = true;
  options.passivate_after = seconds(60);
  SimCluster cluster(options);
  const auto stop = [&](const std::string& name) {
    cluster.leave(name);
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.runs(name); }, seconds(30)));
  };
  start_all(cluster);
  const std::vector<std::string> ids{"s1", "s2", "s3", "s4", "s5", "s6", "s7", "s8", "s9"};
  for (const std::string& id : ids) ASSERT_EQ(cluster.increment(kNames[0], id), 1);
  stop(kNames[2]);
  stop(kNames[1]);
  for (int i = 1; i <= 20; ++i) {
    for (const std::string& id : ids) ASSERT_EQ(cluster.increment(kNames[0], id), i + 1);
    ASSERT_EQ(cluster.increment(kNames[0], "new"), i);
  }
  stop(kNames[0]);

  cluster.start(kNames[2]);
  cluster.advance(seconds(15));
  for (const std::string& id : ids) ASSERT_EQ(cluster.increment(kNames[2], id), 2);
  ASSERT_EQ(cluster.increment(kNames[2], "new"), 1);
  for (const std::string& name : {kNames[1], kNames[0]}) cluster.start(name, kNames[2]);
  cluster.advance(seconds(15));
  for (const std::string& id : ids) EXPECT_EQ(cluster.count(kNames[2], id), 21) << id;
  EXPECT_EQ(cluster.count(kNames[2], "new"), 20);
}

TEST(Durability, SoDoesThatOfAChildWithoutAConflictFunction) {
  sim::SimClusterOptions options{
      .children = 9, .partitions = PartitionPolicy::keep_all, .keeps_list = true, .saves = true};
  options.has_conflict = false;
  options.states_on_disk = true;
  SimCluster cluster(options);
  const auto stop = [&](const std::string& name) {
    cluster.leave(name);
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.runs(name); }, seconds(30)));
  };
  start_all(cluster);
  const std::vector<std::string> ids{"c1", "c2", "c3", "c4", "c5", "c6", "c7", "c8", "c9"};
  for (const std::string& id : ids) ASSERT_EQ(cluster.increment(kNames[0], id), 1);
  stop(kNames[2]);
  stop(kNames[1]);
  for (int i = 2; i <= 21; ++i)
    for (const std::string& id : ids) ASSERT_EQ(cluster.increment(kNames[0], id), i);
  stop(kNames[0]);

  cluster.start(kNames[2]);
  cluster.advance(seconds(15));
  for (const std::string& id : ids) ASSERT_EQ(cluster.increment(kNames[2], id), 2);
  for (const std::string& name : {kNames[1], kNames[0]}) cluster.start(name, kNames[2]);
  cluster.advance(seconds(15));
  for (const std::string& id : ids) EXPECT_EQ(cluster.count(kNames[2], id), 21) << id;
}

}  // namespace
}  // namespace supervisorring::durability_test
