// Under which partition policy a member runs.
#include "cluster/views/policy_choice.h"

#include <gtest/gtest.h>

namespace supervisorring {
namespace {

// The member is a, in a ring with b and c.
class PolicyChoice : public testing::Test {
 protected:
  using enum PartitionPolicy;

  void others_are(PolicyStance b, PolicyStance c) {
    facts.others = {{atom("b"), b}, {atom("c"), c}};
  }
  void all_vote() { facts.voters = {1, ViewNumber{1}, {atom("a"), atom("b"), atom("c")}}; }

  PolicyFacts facts{.self = atom("a"), .nodes = 3};
};

TEST_F(PolicyChoice, ANewcomerTakesTheRingsWhateverItIsSetTo) {
  facts.is_joining = true;
  for (const PartitionPolicy ring : {keep_all, quorum})
    for (const PolicyStance own :
         {PolicyStance{keep_all, {}}, {keep_all, keep_all}, {quorum, quorum}}) {
      others_are({ring, ring}, {ring, ring});
      facts.own = own;
      EXPECT_EQ(choose_policy(facts), ring);
    }
}

TEST_F(PolicyChoice, ANewcomerChangesNobodys) {
  all_vote();
  facts.own = {quorum, quorum};
  others_are({keep_all, keep_all}, {keep_all, keep_all});
  EXPECT_EQ(choose_policy(facts), quorum);

  facts.voters = {};
  facts.own = {keep_all, keep_all};
  others_are({quorum, quorum}, {quorum, quorum});
  EXPECT_EQ(choose_policy(facts), keep_all);
}

TEST_F(PolicyChoice, TheRingTakesUpQuorumWhenNobodyIsSetAgainstIt) {
  facts.own = {keep_all, quorum};
  others_are({keep_all, keep_all}, {keep_all, {}});
  EXPECT_EQ(choose_policy(facts), keep_all);

  others_are({keep_all, quorum}, {keep_all, {}});
  EXPECT_EQ(choose_policy(facts), quorum);
}

TEST_F(PolicyChoice, TheRingGivesUpQuorumOnlyWithAllVoters) {
  all_vote();
  facts.own = {quorum, keep_all};
  others_are({quorum, keep_all}, {quorum, {}});
  EXPECT_EQ(choose_policy(facts), keep_all);

  facts.others.erase(atom("c"));
  EXPECT_EQ(choose_policy(facts), quorum);
}

TEST_F(PolicyChoice, AMemberThatIsCutOffKeepsTheRings) {
  facts.own = {keep_all, quorum};
  EXPECT_EQ(choose_policy(facts), keep_all);

  all_vote();
  facts.own = {quorum, keep_all};
  EXPECT_EQ(choose_policy(facts), quorum);
}

TEST_F(PolicyChoice, AVoterThatReturnsDoesNotFollowAStranger) {
  all_vote();
  facts.is_joining = true;
  facts.own = {quorum, quorum};
  facts.others = {{atom("stranger"), {keep_all, keep_all}}};
  EXPECT_EQ(choose_policy(facts), quorum);
}

// Each of three new nodes took the others for a ring under `quorum`.
TEST_F(PolicyChoice, NewcomersDoNotKeepEachOtherFromTheRings) {
  facts.is_joining = true;
  others_are({keep_all, keep_all}, {quorum, quorum});
  for (const PartitionPolicy policy : {quorum, keep_all}) {
    facts.own = {policy, quorum};
    EXPECT_EQ(choose_policy(facts), keep_all);
  }
}

TEST_F(PolicyChoice, ARingWithoutSettingsIsFoundedOnlyForAReason) {
  others_are({}, {});
  EXPECT_FALSE(saves_without_voters(facts));
  EXPECT_EQ(choose_policy(facts), keep_all);
  facts.wants_to_save = true;
  EXPECT_EQ(choose_policy(facts), quorum);

  facts.founds_itself = false;
  EXPECT_EQ(choose_policy(facts), keep_all);
  for (const auto reason : {&PolicyFacts::has_states, &PolicyFacts::is_ordered_to_found}) {
    PolicyFacts with_reason = facts;
    with_reason.*reason = true;
    EXPECT_EQ(choose_policy(with_reason), quorum);
  }
}

TEST_F(PolicyChoice, ALegacyMemberTurnsNoSavingOnAndFoundsNothing) {
  others_are({}, {});
  facts.has_states = facts.is_beside_legacy = true;
  EXPECT_FALSE(saves_without_voters(facts));
  EXPECT_EQ(choose_policy(facts), keep_all);
}

TEST_F(PolicyChoice, CNodesFollowTheChoiceOfTheirAbsentBeams) {
  others_are({}, {});
  facts.has_states = facts.follows_absent_beams = true;
  EXPECT_TRUE(saves_without_voters(facts));
  EXPECT_EQ(choose_policy(facts), keep_all);
}

TEST_F(PolicyChoice, OnlyAChosenKeepAllTakesTheVotersAwayBesideALegacyMember) {
  all_vote();
  facts.is_beside_legacy = true;
  facts.own = {quorum, quorum};
  others_are({quorum, quorum}, {quorum, quorum});
  EXPECT_EQ(choose_policy(facts), quorum);

  facts.own = {quorum, keep_all};
  others_are({quorum, keep_all}, {quorum, keep_all});
  EXPECT_EQ(choose_policy(facts), keep_all);
}

}  // namespace
}  // namespace supervisorring
