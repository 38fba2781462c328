// What a member does with requests while it copies the store.
#include <gtest/gtest.h>

#include "sim_cluster.h"

namespace supervisorring::learner_test {
namespace {

using std::chrono::seconds;

// A request that reached a new member waited there until the copy was over, and timed out.
TEST(ALearner, PassesRequestsOnToAMemberThatHasAView) {
  sim::SimCluster cluster({.children = 0,
                           .partitions = PartitionPolicy::quorum,
                           .keeps_list = true,
                           .registered = false,
                           .states_on_disk = true,
                           .passivate_after = seconds(60)});
  cluster.start("a@h1");
  cluster.advance(seconds(2));
  std::vector<Term> records(4'000);
  for (std::size_t i = 0; i < records.size(); ++i)
    records[i] = tuple(atom("state"), tuple(atom("archive"), Term::unsigned_integer(i)),
                       binary(std::string(500, '.')));
  cluster.order("a@h1", "store", {tuple(atom("import"), Term::list(records), atom("false"))},
                [](ProcessContext&, const Term&) {});
  cluster.advance(seconds(2));
  cluster.network().set_bandwidth(100'000);
  cluster.start("b@h2", "a@h1");
  cluster.advance(seconds(2));
  ASSERT_TRUE(cluster.network().logged("b@h2", "fetching the children"));

  const Term answer =
      cluster.call("b@h2", atom("counters"), tuple(atom("activate"), atom("c1"))).value_or(Term());
  ASSERT_TRUE(answer.is_tagged("ok", 2)) << to_text(answer);
  EXPECT_EQ(answer[1].node(), atom("a@h1"));
  EXPECT_FALSE(cluster.network().logged("b@h2", "has fetched the children"));
}

}  // namespace
}  // namespace supervisorring::learner_test
