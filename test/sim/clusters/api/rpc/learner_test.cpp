// What a member does with requests while it copies the store.
#include <gtest/gtest.h>

#include "sim_cluster.h"

namespace supervisorring::learner_test {
namespace {

using std::chrono::seconds;

sim::SimClusterOptions options_with(std::optional<std::chrono::milliseconds> passivate_after) {
  return {.children = 0,
          .partitions = PartitionPolicy::quorum,
          .keeps_list = true,
          .registered = false,
          .states_on_disk = true,
          .passivate_after = passivate_after};
}

// The copy from a@h1 to b@h2 takes 25 seconds. Each request meanwhile waits for one of its pages.
void begin_copy(sim::SimCluster& cluster) {
  cluster.start("a@h1");
  cluster.advance(seconds(2));
  std::vector<Term> records(5'000);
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
}

// A request that reached a new member waited there until the copy was over, and timed out.
TEST(ALearner, PassesRequestsOnToAMemberThatHasAView) {
  sim::SimCluster cluster(options_with(seconds(60)));
  begin_copy(cluster);
  const Term answer =
      cluster.call("b@h2", atom("counters"), tuple(atom("activate"), atom("c1"))).value_or(Term());
  ASSERT_TRUE(answer.is_tagged("ok", 2)) << to_text(answer);
  EXPECT_EQ(answer[1].node(), atom("a@h1"));
  const Term sup = atom("counters"), id = binary("c2");
  const Term state = tuple(atom("state"), tuple(sup, id), integer(1));
  cluster.rpc("a@h1", "store", {tuple(atom("import"), list({state}), atom("false"))});
  EXPECT_EQ(to_text(cluster.rpc("b@h2", "stored_page", {sup, atom("start")})),
            R"({ok,[<<"c2">>],done})");
  EXPECT_EQ(cluster.rpc("b@h2", "find_id", {sup, id}), tuple(atom("ok"), id));
  EXPECT_TRUE(cluster.rpc("b@h2", "store", {tuple(atom("read"), sup, id)}).is_tagged("ok", 2));
  EXPECT_EQ(cluster.rpc("b@h2", "delete_child", {sup, id}), atom("ok"));
  EXPECT_FALSE(cluster.network().logged("b@h2", "has fetched the children"));
}

TEST(ALearner, PassesExecAndChangesOfChildrenOn) {
  sim::SimCluster cluster(options_with(std::nullopt));
  begin_copy(cluster);
  const Term sup = atom("counters");
  std::set<std::optional<std::string>> owners;
  for (int number = 1; number <= 12; ++number) {
    const std::string id = "c" + std::to_string(number);
    const auto ask = [&](const char* function) {
      return cluster.rpc("b@h2", function, {sup, atom(id)});
    };
    owners.insert(cluster.owner("b@h2", id));
    const Term started =
        cluster.rpc("b@h2", "start_child", {sup, sim::SimCluster::spec_of(id, false)});
    ASSERT_TRUE(started.is_tagged("ok", 2)) << to_text(started);
    EXPECT_EQ(ask("whereis"), started[1]);
    EXPECT_EQ(to_text(cluster.onnode("b@h2", id).value_or(Term())), "{error,{no_beam,a@h1}}");
    EXPECT_EQ(ask("terminate_child"), atom("ok"));
    EXPECT_EQ(ask("delete_child"), atom("ok"));
  }
  EXPECT_EQ(owners.size(), 2U);
  EXPECT_EQ(cluster.rpc("b@h2", "which_children", {sup}), Term());
  EXPECT_FALSE(cluster.network().logged("b@h2", "has fetched the children"));
}

}  // namespace
}  // namespace supervisorring::learner_test
