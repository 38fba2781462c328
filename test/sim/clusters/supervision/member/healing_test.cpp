// What members do about overload, a full memory, and children that cannot start on one of them.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "otp/util/steps.h"
#include "sim_cluster.h"
#include "term_test_kit.h"

namespace supervisorring::healing_test {
namespace {

using sim::SimCluster;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

const std::string kA = "a@h1", kB = "b@h2", kC = "c@h3";

sim::SimClusterOptions with_servers(std::uint64_t memory_for_servers = 0) {
  return {.children = 0,
          .partitions = PartitionPolicy::quorum,
          .keeps_list = true,
          .registered = false,
          .states_on_disk = true,
          .passivate_after = minutes(60),
          .memory_for_servers = memory_for_servers};
}

void start(SimCluster& cluster, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    cluster.start(name, name == kA ? "" : kA);
    cluster.advance(seconds(5));
  }
}

std::string id_of(int number) { return "c" + std::to_string(number); }

void activate(SimCluster& cluster, int first, int count) {
  for (int number = first; number < first + count; ++number)
    ASSERT_EQ(cluster.increment(kA, id_of(number)), 1);
}

bool has_problem(SimCluster& cluster, const std::string& name, const char* cause) {
  const Term problems = cluster.rpc(name, "status", {}).at("health").at("problems");
  return std::ranges::any_of(problems.elements(),
                             [&](const Term& each) { return each.at("cause").is_atom(cause); });
}

// ---- costs -------------------------------------------------------------------------------------

struct Steps {
  std::uint64_t of_100_activations, of_lost_quorum;
};

Steps steps_beside(int servers) {
  SimCluster cluster(with_servers());
  start(cluster, {kA, kB, kC});
  activate(cluster, 0, servers);

  steps_taken = 0;
  activate(cluster, servers, 100);
  const std::uint64_t of_activations = std::exchange(steps_taken, 0);

  cluster.crash(kB);
  cluster.crash(kC);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.copies(kA).empty(); }, minutes(1)));
  return {of_activations, steps_taken};
}

// Each child that had ended made a member without a quorum look at all others again.
TEST(ManyServers, NoEventLooksAtAllOfThem) {
  const Steps few = steps_beside(300), many = steps_beside(1200);
  EXPECT_LE(many.of_100_activations, few.of_100_activations + 1200);
  EXPECT_GT(few.of_lost_quorum, 0U);
  EXPECT_LE(many.of_lost_quorum, 6 * few.of_lost_quorum);
}

// ---- memory ------------------------------------------------------------------------------------

TEST(FullMemory, PassivatesTheServersThatWereUsedLeastRecently) {
  SimCluster cluster(with_servers(100));
  start(cluster, {kA});
  activate(cluster, 0, 70);
  cluster.advance(seconds(10));
  EXPECT_EQ(cluster.copies(kA).size(), 70U);

  for (int number = 70; number < 400; ++number) {
    activate(cluster, number, 1);
    ASSERT_EQ(cluster.count(kA, id_of(0)), 1);
    cluster.advance(milliseconds(20));
    ASSERT_LT(cluster.copies(kA).size(), 100U);
    ASSERT_TRUE(cluster.copies(kA).contains(id_of(0)));
  }

  cluster.advance(seconds(10));
  EXPECT_GT(cluster.copies(kA).size(), 50U);
  EXPECT_LT(cluster.copies(kA).size(), 80U);
  EXPECT_TRUE(cluster.copies(kA).contains(id_of(399)));
  EXPECT_EQ(cluster.count(kA, id_of(1)), 1);
}

// ---- children that cannot start ----------------------------------------------------------------

class ANodeWhoseChildrenFail : public testing::Test {
 protected:
  ANodeWhoseChildrenFail() {
    start(cluster, {kA});
    cluster.start(kB, kA);
    cluster.fail_starts(kB, true);
    cluster.advance(seconds(10));
  }

  SimCluster cluster{{.children = 40,
                      .partitions = PartitionPolicy::quorum,
                      .keeps_list = true,
                      .stop_first = true}};
};

TEST_F(ANodeWhoseChildrenFail, IsNotReadyUntilOneHasStarted) {
  for (int look = 0; look < 100; ++look) {
    cluster.advance(milliseconds(700));
    ASSERT_TRUE(has_problem(cluster, kB, "children_refused"));
  }
  EXPECT_FALSE(has_problem(cluster, kA, "children_refused"));

  cluster.fail_starts(kB, false);
  cluster.advance(minutes(2));
  EXPECT_FALSE(has_problem(cluster, kB, "children_refused"));
  for (const std::string& id : cluster.ids())
    EXPECT_TRUE(cluster.copies(cluster.owner(kA, id).value()).contains(id)) << id;
}

}  // namespace
}  // namespace supervisorring::healing_test
