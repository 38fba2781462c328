// Simulated rings that a node joins with a mistake, or after it has run alone.
#include <gtest/gtest.h>

#include "sim_cluster.h"

namespace supervisorring::newcomers_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// The newcomer's name sorts first.
const std::string kResident = "r@h2", kNewcomer = "n@h1";

class ANewcomer : public testing::TestWithParam<int> {
 protected:
  static sim::SimClusterOptions options(PartitionPolicy policy) {
    return {.seed = static_cast<std::uint64_t>(GetParam()),
            .partitions = policy,
            .definition_after = [] { return milliseconds(1); },
            .keeps_list = true,
            .registered = false,
            .has_conflict = false};
  }
  static void count_all_to(sim::SimCluster& cluster, std::int64_t count) {
    for (const std::string& id : cluster.ids())
      EXPECT_EQ(cluster.increment(kResident, id), count) << id;
  }
};

INSTANTIATE_TEST_SUITE_P(Seeds, ANewcomer, testing::Range(1, 9));

TEST_P(ANewcomer, LearnsThePolicyAndTakesNoQuorumAway) {
  sim::SimCluster cluster(options(PartitionPolicy::quorum));
  cluster.start(kResident);
  cluster.advance(seconds(5));

  cluster.start(kNewcomer, kResident, {.learns_policy = true});
  cluster.advance(seconds(10));
  EXPECT_EQ(cluster.rpc(kNewcomer, "status", {}).at("partitions"), atom("quorum"));
  EXPECT_FALSE(cluster.copies(kNewcomer).empty());

  cluster.crash(kNewcomer);
  cluster.advance(seconds(15));
  count_all_to(cluster, 1);
}

TEST_P(ANewcomer, ThatHasRunAloneOverwritesNoState) {
  sim::SimCluster cluster(options(PartitionPolicy::keep_all));
  cluster.start(kResident);
  cluster.advance(seconds(5));
  count_all_to(cluster, 1);
  cluster.start(kNewcomer);
  cluster.advance(seconds(5));

  cluster.add_to_ring(kNewcomer, kResident);
  cluster.advance(seconds(15));
  EXPECT_FALSE(cluster.copies(kNewcomer).empty());
  EXPECT_EQ(cluster.copies(kNewcomer).size() + cluster.copies(kResident).size(),
            cluster.ids().size());
  count_all_to(cluster, 2);
}

TEST_P(ANewcomer, SendsAChildThatKeepsCrashingBackToTheBeam) {
  sim::SimCluster cluster(
      options(GetParam() % 2 == 0 ? PartitionPolicy::quorum : PartitionPolicy::keep_all));
  cluster.start_beam(kResident, {});
  cluster.network().node(kResident).define_function(
      "code", "ensure_loaded", 1,
      [](ProcessContext&, const std::vector<Term>& arguments, const RpcDone& done) {
        done(tuple(atom("module"), arguments.front()));
      });
  cluster.advance(seconds(5));
  cluster.start(kNewcomer, kResident);
  cluster.advance(seconds(10));
  count_all_to(cluster, 1);
  std::multiset<std::string> share = cluster.copies(kNewcomer);
  ASSERT_GT(share.size(), 1U);

  const std::string victim = share.extract(share.begin()).value();
  for (int crashes = 0; crashes < 20 && cluster.copies(kNewcomer).contains(victim); ++crashes) {
    cluster.crash_child(kResident, victim);
    cluster.advance(milliseconds(100));
  }
  cluster.advance(seconds(5));

  EXPECT_EQ(cluster.copies(kNewcomer), share);
  EXPECT_EQ(cluster.increment(kResident, victim), 1);
  count_all_to(cluster, 2);
}

}  // namespace
}  // namespace supervisorring::newcomers_test
