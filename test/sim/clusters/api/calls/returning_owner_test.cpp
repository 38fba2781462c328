// A member that had just restarted answered for a child that it did not know yet, so a child that
// ran elsewhere seemed to be gone. Callers who repeat a deletion take that for success.
#include "three_members.h"

namespace supervisorring {
namespace {

using std::chrono::seconds;

class ReturningOwner : public sim::ThreeMembers, public testing::WithParamInterface<const char*> {
 protected:
  ReturningOwner() : ThreeMembers({.children = 0, .keeps_list = true}) {}
};

TEST_P(ReturningOwner, FindsAChildThatWasAddedWhileItWasAway) {
  std::string name = "c";
  while (cluster.owner(kN1, name) != kN3) name += "c";
  cluster.crash(kN3);
  cluster.advance(seconds(1));
  cluster.order(kN1, "start_child", {atom("counters"), sim::SimCluster::spec_of(name)},
                [](ProcessContext&, const Term&) {});
  cluster.advance(seconds(1));
  ASSERT_TRUE(cluster.count(kN1, name).has_value());

  cluster.network().set_delay(kN3, kN1, std::chrono::milliseconds(50));
  cluster.network().set_delay(kN3, kN2, std::chrono::milliseconds(50));
  cluster.start(kN3, kN1);
  cluster.advance(std::chrono::milliseconds(10));
  const std::string request = GetParam();
  const auto answer = cluster.call(kN3, atom("counters"), tuple(atom(request), atom(name)));
  ASSERT_TRUE(answer.has_value());
  EXPECT_EQ(to_text(*answer), request == "terminate_child" ? "ok" : "{error,running}");
}

INSTANTIATE_TEST_SUITE_P(Request, ReturningOwner,
                         testing::Values("terminate_child", "restart_child", "delete_child"),
                         [](const auto& param) { return std::string(param.param); });

}  // namespace
}  // namespace supervisorring
