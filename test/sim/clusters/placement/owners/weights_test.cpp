// Members of different weights (placement/owners/weights.h), and what moves when one comes.
#include "sup_cluster.h"

namespace supervisorring {
namespace {

class SupWeights : public SupCluster {
 protected:
  void add_weighing(const std::string& name, unsigned weight) {
    add(name, [&](Member& m) {
      m.supervision->state()->weights.set_own(weight);
      EXPECT_TRUE(m.supervision->define(
          {atom("Elixir.S"), LocalDefinition{SupervisorFlags{3, 5}, children, nullptr}}));
    });
  }
  std::string owner_by(const std::string& asked, const Term& id) {
    SupervisionState& state = *members.at(asked)->supervision->state();
    const auto owner = state.resolver.owner_of(*state.find(atom("Elixir.S")), id);
    return owner.node ? std::string(owner.node->atom_name()) : "none";
  }
  // Each child runs once, where all say that it belongs.
  bool each_where_all_say(const std::vector<std::string>& up) {
    if (running(up) != children.size()) return false;
    for (const ChildSpec& child : children) {
      const std::string owner = owner_by(up.front(), child.id);
      for (const auto& name : up)
        if (owner_by(name, child.id) != owner) return false;
      const auto view = local(owner) ? local(owner)->find(child.id) : std::nullopt;
      if (!view || view->state != Supervisor::ChildState::running) return false;
    }
    return true;
  }
  std::map<std::string, Term> pids(const std::vector<std::string>& on) {
    std::map<std::string, Term> out;
    for (const auto& name : on)
      for (const ChildSpec& child : children)
        if (const auto view = local(name)->find(child.id)) out[to_text(child.id)] = view->pid;
    return out;
  }

  const std::vector<ChildSpec> children = counters(300);
};

TEST_F(SupWeights, AMemberOfWeightTwoOwnsTwiceAsMuch) {
  add_weighing("a@h", 1), add_weighing("b@h", 2), add_weighing("c@h", 1);
  ring(kThree);
  ASSERT_TRUE(eventually([&] { return each_where_all_say(kThree); }));
  EXPECT_NEAR(static_cast<double>(running({"b@h"})), 150, 30);
}

TEST_F(SupWeights, WhenAMemberComesBackWithMoreWeightOnlyItGetsChildren) {
  for (const auto& name : kThree) add_weighing(name, 1);
  ring(kThree);
  ASSERT_TRUE(eventually([&] { return each_where_all_say(kThree); }));
  const std::size_t before = running({"b@h"});
  net.crash("b@h");
  ring({"a@h", "c@h"});
  ASSERT_TRUE(eventually([&] { return each_where_all_say({"a@h", "c@h"}); }));
  const auto others = pids({"a@h", "c@h"});
  add_weighing("b@h", 3);
  ring(kThree);
  ASSERT_TRUE(eventually([&] { return each_where_all_say(kThree); }));
  EXPECT_GT(running({"b@h"}), before + 50);
  for (const auto& [id, pid] : pids({"a@h", "c@h"})) EXPECT_EQ(pid, others.at(id)) << id;
}

TEST_F(SupWeights, WhoHasNotHeardAMemberKnowsItsWeightFromAThird) {
  add_weighing("a@h", 1), add_weighing("b@h", 2);
  ring(kTwo);
  ASSERT_TRUE(eventually([&] { return each_where_all_say(kTwo); }));
  net.cut("b@h", "c@h");
  add_weighing("c@h", 1);
  ring(kThree);
  ASSERT_TRUE(eventually(
      [&] { return members.at("c@h")->supervision->state()->weights.of(sup_test::kB) == 2; }));
}

TEST_F(SupWeights, DoNotCountWhileALegacyMemberIsUp) {
  add_weighing("a@h", 1), add_weighing("b@h", 2);
  ring(kTwo);
  ASSERT_TRUE(eventually([&] { return each_where_all_say(kTwo); }));
  add_plain("l@h");
  for (const auto& name : kTwo) set_ring(name, {"a@h", "b@h", "l@h"});
  drive();
  wait(std::chrono::seconds(1));
  for (const auto& name : kTwo)
    for (const ChildSpec& child : children)
      EXPECT_EQ(owner_by(name, child.id), owner(name, child.id)) << "as the original has it";
  EXPECT_TRUE(net.logged("a@h", "weights do not count while l@h is up, which does not know them"));
  net.crash("l@h");
  ring(kTwo);
  EXPECT_TRUE(eventually([&] { return each_where_all_say(kTwo); }));
  EXPECT_TRUE(net.logged("a@h", "according to the members' weights"));
  EXPECT_GT(running({"b@h"}), 170u);
}

}  // namespace
}  // namespace supervisorring
