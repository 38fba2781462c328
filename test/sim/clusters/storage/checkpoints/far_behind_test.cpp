// A member of the view that needs long to fetch what it has missed.
#include <gtest/gtest.h>

#include "api/http/site.h"
#include "sim_cluster.h"

namespace supervisorring::far_behind_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Its port program is down during a large import, and each page then takes a third of a second.
TEST(AMemberThatIsFarBehind, GivesUpItsChildrenUntilItHasCaughtUp) {
  const std::string a = "b1@h1", b = "b2@h2", c = "b3@h3";
  sim::SimCluster cluster({.partitions = PartitionPolicy::quorum,
                           .definition_after = [] { return milliseconds(1); },
                           .keeps_list = true,
                           .saves = true,
                           .registered = false,
                           .states_on_disk = true,
                           .has_files = true,
                           .longest_write = milliseconds(5)});
  cluster.start_beam(a, {});
  for (const std::string& name : {b, c}) cluster.start_beam(name, {a});
  cluster.advance(seconds(5));
  for (const std::string& id : cluster.ids()) ASSERT_EQ(cluster.increment(a, id), 1);
  ASSERT_FALSE(cluster.copies(c).empty());

  cluster.kill_program(c, seconds(1));
  std::vector<Term> states;
  while (states.size() < 4'000)
    states.push_back(
        tuple(atom("state"), tuple(atom("counters"), integer(std::ssize(states))), integer(0)));
  ASSERT_EQ(cluster.rpc(a, "store", {tuple(atom("import"), Term::list(states), atom("false"))}),
            tuple(atom("ok"), integer(0)));
  for (const std::string& name : {a, b}) cluster.network().set_delay(name, c, milliseconds(170));
  cluster.advance(seconds(12));
  const auto why_unready = [&] { return why_not_ready(cluster.rpc(c, "status", {})); };
  for (const std::string& id : cluster.ids()) EXPECT_EQ(cluster.increment(a, id), 2) << id;
  EXPECT_TRUE(why_unready().starts_with("the node is catching up")) << why_unready();

  cluster.advance(seconds(30));
  EXPECT_EQ(why_unready(), "");
  for (const std::string& id : cluster.ids()) EXPECT_EQ(cluster.increment(c, id), 3) << id;
}

}  // namespace
}  // namespace supervisorring::far_behind_test
