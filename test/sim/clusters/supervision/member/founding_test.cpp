// Simulated rings in production whose members have no setting.
#include <gtest/gtest.h>

#include "sim_cluster.h"

namespace supervisorring::founding_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Names = std::vector<std::string>;

constexpr int kIds = 6;

sim::SimClusterOptions plain_children() {
  return {
      .definition_after = [] { return milliseconds(1); }, .registered = false, .bootstraps = false};
}

sim::SimClusterOptions servers() {
  sim::SimClusterOptions options = plain_children();
  options.children = 0;
  options.passivate_after = milliseconds(500);
  return options;
}

// The parameters are the size of the ring, and whether its members are BEAMs.
class UnsetRing : public testing::TestWithParam<std::tuple<int, bool>> {
 protected:
  explicit UnsetRing(sim::SimClusterOptions options = servers()) : cluster(std::move(options)) {}

  static int size() { return std::get<int>(GetParam()); }
  void start(const std::string& name) {
    Names others = cluster.running();
    if (std::get<bool>(GetParam())) cluster.start_beam(name, others);
    else cluster.start(name, others);
    cluster.advance(seconds(8));
  }
  std::string start_new() {
    const std::string number = std::to_string(++names_);
    start("n" + number + "@h" + number);
    return "n" + number + "@h" + number;
  }
  void stop(const std::string& name) {
    cluster.leave(name);
    cluster.advance(seconds(8));
    ASSERT_FALSE(cluster.runs(name));
  }
  Names form() {
    for (int each = 0; each < size(); ++each) start_new();
    return cluster.running();
  }
  Names found() {
    Names names = form();
    EXPECT_EQ(cluster.rpc(names.back(), "cluster", {atom("bootstrap")}), atom("ok"));
    cluster.advance(seconds(5));
    return names;
  }
  Term status(const std::string& name, const char* key) {
    return cluster.rpc(name, "status", {}).at(key);
  }
  // Each counter has all increments so far.
  void expect_service() {
    ++count_;
    for (int id = 0; id < kIds; ++id)
      EXPECT_EQ(cluster.increment(cluster.running().front(), "c" + std::to_string(id)), count_);
  }
  void expect_no_service(const std::string& name) {
    for (int id = 0; id < kIds; ++id)
      EXPECT_EQ(cluster.increment(name, "other" + std::to_string(id)), std::nullopt);
  }

  sim::SimCluster cluster;

 private:
  int names_ = 0, count_ = 0;
};

class UnsetRingOfThree : public UnsetRing {
 protected:
  void expect_founding_by_all(std::optional<PartitionPolicy> setting) {
    cluster.set_partitions(PartitionPolicy::keep_all);
    const Names names = form();
    for (const std::string& name : names) {
      expect_service();
      stop(name);
    }

    cluster.set_partitions(setting, sim::SimCluster::Bootstrap::manual);
    for (const std::string& name : {names[0], names[1]}) {
      start(name);
      expect_no_service(name);
      EXPECT_NE(status(name, "unavailable").bytes().find("start "), std::string::npos);
    }
    start(names[2]);
    expect_service();
  }
};
class UnsetPlainRing : public UnsetRing {
 protected:
  UnsetPlainRing() : UnsetRing(plain_children()) {}
};

INSTANTIATE_TEST_SUITE_P(Sizes, UnsetRing,
                         testing::Combine(testing::Values(1, 2, 3, 5), testing::Bool()));
INSTANTIATE_TEST_SUITE_P(Kinds, UnsetRingOfThree,
                         testing::Combine(testing::Values(3), testing::Bool()));
INSTANTIATE_TEST_SUITE_P(Kinds, UnsetPlainRing,
                         testing::Combine(testing::Values(3), testing::Bool()));

TEST_P(UnsetRing, SavesNothingBeforeItsBootstrapAndNamesThat) {
  const Names names = form();
  expect_no_service(names.front());
  const std::string function = std::get<bool>(GetParam()) ? " or Supervisorring.bootstrap()" : "";
  for (const std::string& name : names)
    EXPECT_TRUE(
        status(name, "unavailable").bytes().ends_with("bootstrap --name " + name + function));

  EXPECT_EQ(cluster.rpc(names.back(), "cluster", {atom("bootstrap")}), atom("ok"));
  expect_service();
  cluster.advance(seconds(5));
  for (const std::string& name : names) {
    EXPECT_EQ(status(name, "voters").size(), names.size());
    EXPECT_EQ(cluster.rpc(name, "cluster", {atom("bootstrap")}), atom("already_founded"));
  }
}

TEST_P(UnsetRing, LosesNothingWhenAllAreKilled) {
  const Names names = found();
  expect_service();
  for (const std::string& name : names) cluster.crash(name);
  for (const std::string& name : names) start(name);
  expect_service();
}

TEST_P(UnsetRing, ServesThroughGracefulStopsDownToOneMember) {
  const Names names = found();
  for (const std::string& name : names) {
    expect_service();
    stop(name);
  }
  start(names.back());
  expect_service();
}

TEST_P(UnsetRing, ServesThroughReplacements) {
  for (const bool starts_first : {true, false})
    for (const std::string& old : starts_first ? found() : cluster.running()) {
      if (starts_first || size() == 1) start_new();
      stop(old);
      expect_service();
      if (!starts_first && size() > 1) start_new();
    }
  expect_service();
}

TEST_P(UnsetRing, WithStatesIsFoundedByARollingRestart) {
  cluster.set_partitions(PartitionPolicy::keep_all);
  const Names names = form();
  expect_service();

  cluster.set_partitions(std::nullopt);
  for (const std::string& name : names) {
    stop(name);
    start(name);
    expect_service();
  }
  for (const std::string& name : names) EXPECT_EQ(status(name, "voters").size(), names.size());
}

// The names of the members that had left kept such a ring under `keep_all`.
TEST_P(UnsetRing, WithStatesIsFoundedByADeployWithNewNames) {
  cluster.set_partitions(PartitionPolicy::keep_all);
  form();
  expect_service();

  for (const auto setting : {std::optional(PartitionPolicy::keep_all), {}}) {
    const Names old = cluster.running();
    cluster.set_partitions(setting);
    form();
    for (const std::string& name : old) stop(name);
    expect_service();
  }
  EXPECT_EQ(status(cluster.running().front(), "voters").size(), cluster.running().size());
}

// Such a ring stopped, since its members waited for a bootstrap.
TEST_P(UnsetRing, ThatRunsTakesUpAChosenQuorumWithoutABootstrap) {
  cluster.set_partitions(PartitionPolicy::keep_all);
  const Names names = form();
  expect_service();

  cluster.set_partitions(PartitionPolicy::quorum, sim::SimCluster::Bootstrap::manual);
  for (const std::string& name : names) {
    stop(name);
    start(name);
  }
  expect_service();
  EXPECT_EQ(status(names.front(), "voters").size(), names.size());
}

TEST_P(UnsetRingOfThree, AcknowledgesNothingInAMinority) {
  const Names names = found();
  expect_service();
  cluster.network().cut(names[2], names[0]);
  cluster.network().cut(names[2], names[1]);
  expect_no_service(names[2]);
  expect_service();
}

TEST_P(UnsetRingOfThree, NeverLeavesWritesToOneDiskAfterACrash) {
  const Names names = found();
  for (const bool crashes_first : {true, false}) {
    expect_service();
    if (!crashes_first) stop(names[2]);
    cluster.crash(names[1]);
    cluster.advance(seconds(8));
    if (crashes_first) stop(names[2]);
    expect_no_service(names[0]);

    start(names[1]);
    start(names[2]);
  }
  expect_service();
}

TEST_P(UnsetRingOfThree, KeepsItsVotersBesideOneMemberWithAnotherSetting) {
  const Names names = found();
  cluster.set_partitions(PartitionPolicy::keep_all);
  const std::string newcomer = start_new();
  EXPECT_EQ(status(newcomer, "partitions"), atom("quorum"));
  EXPECT_EQ(status(names.front(), "voters").size(), 4U);
}

// A majority founded the cluster, and the writes of the member that had stopped last were lost.
TEST_P(UnsetRingOfThree, WithOldStatesIsFoundedByAllMembersAfterAStop) {
  expect_founding_by_all(std::nullopt);
}

TEST_P(UnsetRingOfThree, WithOldStatesTakesUpAChosenQuorumWithAllMembersAfterAStop) {
  expect_founding_by_all(PartitionPolicy::quorum);
}

TEST_P(UnsetPlainRing, NeedsNoBootstrapAndGoesOnInAMinority) {
  const Names names = form();
  cluster.crash(names[0]);
  cluster.crash(names[1]);
  cluster.advance(seconds(15));
  EXPECT_EQ(cluster.copies(names[2]).size(), cluster.ids().size());
  EXPECT_EQ(status(names[2], "unavailable"), binary(""));
}

}  // namespace
}  // namespace supervisorring::founding_test
