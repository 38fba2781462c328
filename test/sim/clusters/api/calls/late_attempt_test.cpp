// A start_child whose first owner is lost must not bring the child back after its deletion.
#include "three_members.h"

namespace supervisorring {
namespace {

using std::chrono::seconds;

enum class Fault : std::uint8_t { pause, cut, kill };
// The last is the time in microseconds from the request to the fault.
using Case = std::tuple<PartitionPolicy, Fault, int>;

class LateAttempt : public sim::ThreeMembers, public testing::WithParamInterface<Case> {
 protected:
  LateAttempt()
      : ThreeMembers({.children = 0, .partitions = std::get<0>(GetParam()), .keeps_list = true}) {}

  void ask(const std::string& function, const Term& argument) {
    answer.clear();
    cluster.order(kN1, function, {atom("counters"), argument},
                  [this](ProcessContext&, const Term& said) { answer = to_text(said); });
  }
  std::string await_answer() {
    cluster.run_until([this] { return !answer.empty(); }, seconds(20));
    return answer;
  }
  void lose_owner(Fault fault) {
    if (fault == Fault::kill) return cluster.crash(kN3);
    if (fault == Fault::pause) cluster.network().stall(kN3);
    for (const char* other : {kN1, kN2}) {
      cluster.network().refuse(other, kN3);
      cluster.network().refuse(kN3, other);
      cluster.network().close_connections(other, kN3);
    }
  }
  void return_owner(Fault fault) {
    cluster.network().refuse_nobody();
    if (fault == Fault::kill) cluster.start(kN3, kN1);
    if (fault == Fault::pause) cluster.network().resume(kN3);
  }
  std::size_t instances(const std::string& id) const {
    return cluster.copies(kN1).count(id) + cluster.copies(kN2).count(id) +
           cluster.copies(kN3).count(id);
  }

  std::string answer;
};

TEST_P(LateAttempt, DoesNotUndoADeletion) {
  const auto [policy, fault, after] = GetParam();
  std::string name = "c";
  while (cluster.owner(kN1, name) != kN3) name += "c";
  ask("start_child", sim::SimCluster::spec_of(name));
  cluster.advance(std::chrono::microseconds(after));
  lose_owner(fault);
  ASSERT_TRUE(await_answer().starts_with("{ok,<")) << answer;
  cluster.advance(seconds(10));
  for (const char* function : {"terminate_child", "delete_child"}) {
    ask(function, atom(name));
    ASSERT_EQ(await_answer(), "ok") << function;
  }

  return_owner(fault);
  cluster.advance(seconds(20));
  EXPECT_EQ(instances(name), 0U);
  // The repeat has been forgotten by then.
  cluster.advance(seconds(70));
  EXPECT_EQ(instances(name), 0U);
  for (const char* member : {kN1, kN2, kN3}) EXPECT_TRUE(cluster.disk(member).children().empty());

  ask("start_child", sim::SimCluster::spec_of(name));
  EXPECT_TRUE(await_answer().starts_with("{ok,<")) << answer;
}

INSTANTIATE_TEST_SUITE_P(AtAnyTime, LateAttempt,
                         testing::Combine(testing::Values(PartitionPolicy::keep_all,
                                                          PartitionPolicy::quorum),
                                          testing::Values(Fault::pause, Fault::cut, Fault::kill),
                                          testing::Range(0, 600, 50)));

}  // namespace
}  // namespace supervisorring
