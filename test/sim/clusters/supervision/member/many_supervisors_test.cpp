// Members that start many supervisors in a running ring.
#include "sup_cluster.h"

namespace supervisorring {
namespace {

class ManySupervisors : public SupCluster {
 protected:
  static std::string pool(int number) { return "pool" + std::to_string(number); }
  void start_pool(const std::string& member, int number) {
    net.run(member, [&](ProcessContext& context) {
      Supervision& supervision = *members.at(member)->supervision;
      supervision.define({atom(pool(number)), LocalDefinition{}}).value();
      SupervisionState& all = *supervision.state();
      all.top.start(context, all.supervisors.by_name.at(pool(number)));
    });
  }
  bool serves(const std::string& member, const std::string& supervisor) {
    const auto& manager = members.at(member)->supervision->state()->find(atom(supervisor))->manager;
    return manager && manager->holders().are_known();
  }
};

// Each member starts the next supervisor as soon as the last one serves, as an application does.
TEST_F(ManySupervisors, NoStartWaitsForATimerOrPausesAnotherSupervisor) {
  constexpr int kPools = 40;
  std::map<std::string, int> started{{"a@h", 1}, {"b@h", 1}, {"c@h", 1}};
  for (const auto& [member, count] : started) add_with(member, counters(10));
  ring({"a@h", "b@h", "c@h"});
  wait(std::chrono::seconds(1));
  for (const auto& [member, count] : started) start_pool(member, count);
  for (int ms = 0; ms < 2000; ++ms) {
    wait(std::chrono::milliseconds(1));
    for (auto& [member, count] : started) {
      ASSERT_TRUE(serves(member, "Elixir.S"));
      if (count < kPools && serves(member, pool(count))) start_pool(member, ++count);
    }
  }
  for (const auto& [member, count] : started) {
    ASSERT_EQ(count, kPools) << member;
    for (int number = 1; number <= kPools; ++number) EXPECT_TRUE(serves(member, pool(number)));
  }
}

}  // namespace
}  // namespace supervisorring
