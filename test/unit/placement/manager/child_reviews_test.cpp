// Instances that the store shows to be overtaken, while their member is busy with handoffs.
#include "sup_child_cluster.h"

namespace supervisorring {
namespace {

struct OvertakenInstances : SavedStates {
  Standing standing(const Term& id) const override {
    if (id == stale) return Standing::stale;
    return id == diverged ? Standing::diverged : Standing::unsaved;
  }
  void settle(const Term&) override { stale = diverged = Term(); }
  bool is_outranked(const Term& id) const override { return id == outranked; }

  Term stale, diverged, outranked;
};

class ReviewDuringHandoffs : public sup_test::ChildManagerCluster {
 protected:
  // Member b joins, and none of its candidates finishes its start.
  void SetUp() override {
    with_views = true;
    start(300, {"a"});
    at("a").manager->set_saved_states(&saved);
    add("b").slow_candidates = true;
    ring({"a", "b"});
    ASSERT_EQ(at("b").candidates.size(), kMaxMovesInFlight);
    for (const ChildSpec& spec : specs)
      if (*at("a").manager->routes().owner_of(spec.id) == atom("a")) id = spec.id;
  }
  void review() {
    at("a").manager->review(id, now);
    drive();
  }
  Term pid() { return at("a").sup->find(id).value().pid; }

  OvertakenInstances saved;
  Term id;  // of a child that stays on a
};

TEST_F(ReviewDuringHandoffs, AStaleInstanceIsTerminatedAtOnce) {
  const Term first = pid();
  saved.stale = id;
  review();
  EXPECT_NE(pid(), first);
}

TEST_F(ReviewDuringHandoffs, AnOutrankedInstanceIsHandedOffOnItsMemberOnceThereIsRoom) {
  saved.outranked = id;
  at("a").withheld = handoff::Transfer{};
  review();
  EXPECT_EQ(at("a").manager->report().explain(id, now)->doing, "");
  kill("b");
  down("b", {"a"});
  EXPECT_EQ(at("a").manager->report().explain(id, now)->doing, "being handed to a");
}

// Its own saved state is discarded while a replay has it paused.
class StaleWhilePaused : public sup_test::ChildManagerCluster {
 protected:
  void SetUp() override {
    with_views = true;
    start(1, {"a"});
    at("a").manager->set_saved_states(&saved);
    first = at("a").sup->find(id).value().pid;
    saved.diverged = id;
    at("a").withheld = handoff::Transfer{};
    at("a").manager->review(id, now);
    drive();
    ASSERT_EQ(at("a").paused.size(), 1u);
    saved.stale = id;
  }
  void expect_that_a_new_instance_serves() {
    EXPECT_TRUE(at("a").paused.empty());
    EXPECT_NE(at("a").sup->find(id).value().pid, first);
  }

  OvertakenInstances saved;
  const Term id = atom("c0");
  Term first;
};

TEST_F(StaleWhilePaused, AnInstanceIsReplacedWhenTheReplayEnds) {
  run_withheld(at("a"));
  expect_that_a_new_instance_serves();
  EXPECT_TRUE(at("a").dropped.empty());
}

TEST_F(StaleWhilePaused, AnInstanceThatCrashesLeavesNoRequestsHeld) {
  at("a").sup->exited(first, atom("superseded"), now);
  run_withheld(at("a"));
  expect_that_a_new_instance_serves();
}

TEST_F(StaleWhilePaused, AnInstanceIsReplacedWhenTheReplayFails) {
  at("a").manager->command_done(at("a").commands.at(0).ticket, {.error = "conflict raised"}, now);
  drive();
  expect_that_a_new_instance_serves();
}

}  // namespace
}  // namespace supervisorring
