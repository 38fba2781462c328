// Instances that the store shows to be overtaken, while their member is busy with handoffs.
#include "sup_child_cluster.h"

namespace supervisorring {
namespace {

struct OvertakenInstances : SavedStates {
  Standing standing(const Term& id) const override {
    return id == stale ? Standing::stale : Standing::unsaved;
  }
  bool is_outranked(const Term& id) const override { return id == outranked; }

  Term stale, outranked;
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
      if (*at("a").manager->owner_of(spec.id) == atom("a")) id = spec.id;
  }
  void review() { at("a").manager->review(id, now), drive(); }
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
  EXPECT_EQ(at("a").manager->explain(id, now)->doing, "");
  kill("b");
  down("b", {"a"});
  EXPECT_EQ(at("a").manager->explain(id, now)->doing, "being handed to a");
}

}  // namespace
}  // namespace supervisorring
