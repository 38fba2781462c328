// Members that start after their corrupt children.db has been replaced.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim_cluster.h"

namespace supervisorring::lost_list_test {
namespace {

using std::chrono::seconds;

class ALostList : public ::testing::TestWithParam<PartitionPolicy> {
 protected:
  ALostList() {
    for (const char* name : {"a@h1", "b@h2", "c@h3"}) {
      cluster.start(name, cluster.running().empty() ? "" : "a@h1");
      cluster.advance(seconds(3));
    }
  }
  void add_child() {
    cluster.rpc("a@h1", "start_child", {atom("counters"), sim::SimCluster::spec_of("c1")});
    cluster.advance(seconds(1));
  }
  void restart(const std::vector<std::string>& names, const std::vector<replica::Row>& rows) {
    for (const std::string& name : names) {
      cluster.crash(name);
      cluster.replace_list(name, rows);
    }
    for (const std::string& name : names) cluster.start(name);
    cluster.advance(seconds(10));
  }
  void expect_all_to_wait() {
    for (const std::string& name : cluster.running()) {
      const Term status = cluster.rpc(name, "status", {});
      const Term* const copy = status.find("catching_up");
      ASSERT_TRUE(copy->is_map()) << name;
      EXPECT_EQ(*copy->find("note"), binary(kNoListRemedy));
      EXPECT_TRUE(cluster.network().logged(name, kNoListRemedy));
    }
  }
  void expect_all_to_serve(std::size_t children) {
    for (const std::string& name : cluster.running()) {
      EXPECT_EQ(*cluster.rpc(name, "status", {}).find("catching_up"), atom("false")) << name;
      EXPECT_EQ(std::ranges::count(cluster.disk(name).rows(), lost[0].key, &replica::Row::key), 0);
      EXPECT_EQ(cluster.rpc(name, "which_children", {atom("counters")}).elements().size(),
                children);
    }
    const Term started =
        cluster.rpc("b@h2", "start_child", {atom("counters"), sim::SimCluster::spec_of("c2")});
    EXPECT_TRUE(started.is_tagged("ok", 2)) << to_text(started);
  }

  const std::vector<replica::Row> lost{{atom(kLostRow), atom("true")}};
  sim::SimCluster cluster{
      {.children = 0, .partitions = GetParam(), .keeps_list = true, .states_on_disk = true}};
};

TEST_P(ALostList, IsRepairedFromAnEmptyOne) {
  restart({"a@h1"}, lost);
  expect_all_to_serve(0);
}

TEST_P(ALostList, IsRepairedWhenTheOnlyGoodCopyReturns) {
  add_child();
  cluster.crash("c@h3");
  restart({"a@h1", "b@h2"}, lost);
  expect_all_to_wait();
  cluster.start("c@h3");
  cluster.advance(seconds(10));
  cluster.accept_loss("c@h3", {"a@h1", "b@h2"});
  expect_all_to_serve(1);
}

// Members whose lists were all damaged served without their dynamic children.
TEST_P(ALostList, StopsOldAndNewMembersUntilACopyIsPutBack) {
  add_child();
  const auto copy = cluster.disk("b@h2").rows();
  restart(cluster.running(), lost);
  cluster.start("d@h4", "a@h1");
  cluster.advance(seconds(10));
  restart({"d@h4"}, cluster.disk("d@h4").rows());
  expect_all_to_wait();
  restart({"b@h2"}, copy);
  cluster.accept_loss("b@h2", {"a@h1", "c@h3"});
  expect_all_to_serve(1);
}

TEST_P(ALostList, IsGivenUpByDeletingOneFile) {
  add_child();
  restart(cluster.running(), lost);
  restart({"c@h3"}, {});
  cluster.accept_loss("c@h3", {"a@h1", "b@h2"});
  expect_all_to_serve(0);
}

INSTANTIATE_TEST_SUITE_P(Policies, ALostList,
                         ::testing::Values(PartitionPolicy::keep_all, PartitionPolicy::quorum));

}  // namespace
}  // namespace supervisorring::lost_list_test
