// How the voters follow deploys, renames and copied directories, and who may found a cluster.
#include "cluster/views/autopilot.h"

#include "cluster/views/departures.h"
#include "view_members.h"

namespace supervisorring::views_test {
namespace {

class Autopilot : public testing::Test, public ViewMembers {
 protected:
  void add(std::string_view names) {
    ring += names;
    for (const char name : names) boot(name);
  }
  void age_marks(std::string_view names) {
    for (const char name : names) at(name).around.overdue = identity(name).voters().marks;
    for (const char name : names) observe(name);
    settle();
    for (const char name : names) at(name).around.overdue = {};
    for (const char name : names) observe(name);
  }
  void stop(std::string_view names, Stopping how = Stopping::gracefully) {
    for (const char name : names) at(name).around.stop = how;
    for (const char name : names) core(name).observe(at(name).around);
    for (const char name : names) perform(name);
    settle();
  }
  void copy(char from, char to) {
    at(to).file = at(from).file;
    add({&to, 1});
  }
  void rename(char from, char to) {
    at(to).directory = at(from).directory;
    copy(from, to);
  }
};

TEST_F(Autopilot, AVoterThatStopsKeepsItsVoteUntilThereIsASuccessor) {
  found("abc");
  stop("a");
  EXPECT_EQ(voters_at('b'), "abc");
  add("d");
  form("abcd");
  EXPECT_EQ(voters_at('b'), "bcd");
}

TEST_F(Autopilot, AStopThatFollowsAJoinGivesUpItsVoteAtOnce) {
  found("bc");
  add("a");
  form("abc");
  stop("b");
  EXPECT_EQ(voters_at('a'), "ac");
}

TEST_F(Autopilot, AJoinCountsForOneStopAndNotForEver) {
  found("abc");
  add("d");
  form("abcd");
  stop("a");
  form("bcd");
  stop("b");
  EXPECT_EQ(voters_at('c'), "bcd");

  form("cd");
  age_marks("cd");
  ASSERT_EQ(voters_at('c'), "cd");
  add("e");
  form("cde");
  age_marks("cde");
  stop("c");
  EXPECT_EQ(voters_at('d'), "cde");
}

TEST_F(Autopilot, ANodeThatHasGrownToThreeIsNotBeingDeployed) {
  found("a");
  add("bc");
  form("abc");
  stop("a");
  EXPECT_EQ(voters_at('b'), "abc");
}

TEST_F(Autopilot, AStopIsRememberedByMembersThatRestart) {
  found("abc");
  stop("a");
  boot('b');
  boot('c');
  form("bc");
  ASSERT_EQ(voters_at('b'), "abc");
  age_marks("bc");
  EXPECT_EQ(voters_at('b'), "bc");
}

TEST_F(Autopilot, NoFaultLeavesTheWritesOfThreeVotersOnOneDisk) {
  found("ab");
  add("c");
  form("abc");
  stop("a", Stopping::after_fault);
  form("bc");
  age_marks("bc");
  stop("b", Stopping::after_fault);
  EXPECT_EQ(voters_at('c'), "abc");
}

TEST_F(Autopilot, APairDropsAnAbsentVoterBeforeItAdmitsAThird) {
  found("ab");
  form("a");
  ASSERT_EQ(voters_at('a'), "ab");
  add("c");
  form("ac");
  EXPECT_EQ(voters_at('a'), "ac");
}

TEST_F(Autopilot, AClusterSizeGoesWithTheLastMemberThatSetsIt) {
  found("abc");
  add("d");
  at('d').around.cluster_size = 7;
  form("abcd");
  ASSERT_EQ(identity('a').voters().least(), 7U);
  form("abc");
  EXPECT_EQ(identity('a').voters().cluster_size, 0U);
  EXPECT_EQ(voters_at('a'), "abc");
}

// The full disk of a C node stopped the saves of the only BEAM.
TEST(AutopilotRules, AVoterThatIsNotNeededLosesItsVoteIfItsDiskStopsTheSaves) {
  const auto after_failure = [](const char* names, std::size_t cluster_size, const char* failing) {
    Voters voters{.current = set_of(names)};
    voters.cluster_size = cluster_size;
    const Intentions now{
        .members = set_of(names), .beams = set_of(names), .cluster_size = cluster_size};
    const VoterFacts facts{.failing = set_of(failing)};
    const auto joint = next_change(voters, now, facts);
    if (!joint) return letters_of(voters.current);

    voters.current = joint->current;
    EXPECT_FALSE(next_change(voters, now, facts)) << "the vote comes back at once";
    return letters_of(voters.current);
  };
  EXPECT_EQ(after_failure("ab", 1, "b"), "a");
  EXPECT_EQ(after_failure("ab", 0, "b"), "a");
  EXPECT_EQ(after_failure("abcd", 3, "cd"), "abd");
  EXPECT_EQ(after_failure("abcd", 3, "d"), "abcd");
  EXPECT_EQ(after_failure("ab", 2, "b"), "ab");
}

TEST_F(Autopilot, AllOldVotersMayStopAtOnce) {
  found("abcdef");
  stop("abc");
  form("def");
  expect_active("def");
  EXPECT_EQ(voters_at('d'), "def");
}

TEST_F(Autopilot, NobodyGivesUpAVoteWhenAllStop) {
  found("abcde");
  stop("abcde");
  EXPECT_EQ(voters_at('a'), "abcde");
}

TEST_F(Autopilot, ADeadVoterIsReplacedAndFencedWhenItReturns) {
  found("abc");
  add("d");
  form("bcd");
  EXPECT_EQ(voters_at('b'), "bcd");
  form("abcd");
  expect_active("abcd");
  EXPECT_EQ(at('a').times_fenced, 1);
}

TEST_F(Autopilot, TheVotersNeverShrinkBelowTheClusterSizeOfAMemberThatIsUp) {
  found("abcdef");
  at('f').around.cluster_size = 5;
  observe('f');
  core('f').renew();
  perform('f');
  settle();
  form("abcf");
  expect_active("abcf");
  EXPECT_EQ(voters_at('a').size(), 5U);
  form("abc");
  expect_active("abc");
  EXPECT_EQ(voters_at('a').size(), 3U);
}

TEST_F(Autopilot, AMinorityPromotesNobodyAndAllOfItKnowWhy) {
  found("abc");
  add("def");
  form("adef");
  ticks(20);
  EXPECT_EQ(voters_at('a'), "abc");
  EXPECT_TRUE(refused('f', "1 of 3 voters is up, which is no quorum; start or reconnect [b,c]"));
}

TEST_F(Autopilot, AForcedRemovalWorksThroughMembersThatHaveNeverVoted) {
  found("bcd");
  add("ae");
  form("ade");
  core('a').remove_voter(name_of('b'));
  perform('a');
  settle();
  EXPECT_EQ(view_at('a'), "none");
  core('e').remove_voter(name_of('c'));
  perform('e');
  settle();
  expect_active("ade");
  EXPECT_EQ(voters_at('d'), "ade");
  EXPECT_TRUE(warned('a', "c is no voter any more, by force"));
}

TEST_F(Autopilot, DirectoriesKeepTheirVotesWhenAllAreRenamed) {
  found("abc");
  rename('a', 'x');
  rename('b', 'y');
  form("xy");
  expect_active("xy");
  EXPECT_EQ(voters_at('x'), "cxy");
}

TEST_F(Autopilot, ADirectoryMayTakeTheNameOfAnotherVoter) {
  found("abc");
  const ReplicaId absent = at('b').stored.replica;
  rename('a', 'b');
  form("bc");
  expect_active("bc");
  EXPECT_EQ(identity('c').voters().name_of(absent), name_of('a'));
}

TEST_F(Autopilot, ARenameDoesNotMoveTheTieBreak) {
  found("bcde");
  rename('e', 'a');
  form("ad");
  EXPECT_EQ(view_at('a'), "none");
  rename('b', 'z');
  form("cz");
  expect_active("cz");
}

TEST_F(Autopilot, ANewVoterDoesNotGetTheTieBreak) {
  found("bcd");
  add("a");
  form("abcd");
  ASSERT_EQ(identity('b').voters().current.size(), 4u);
  form("bc");
  expect_active("bc");
}

TEST_F(Autopilot, TwoCopiesOfADirectoryAreOneVote) {
  found("abc");
  rename('a', 'x');
  rename('a', 'y');
  form("axy");
  EXPECT_TRUE(refused('x', "1 of 3 voters is up"));
}

TEST_F(Autopilot, ACopyGivesNoQuorumToTheOtherSideOfAPartition) {
  found("abc");
  copy('a', 'x');
  form("ab");
  form("cx");
  expect_active("ab");
  EXPECT_EQ(view_at('x'), "none");
  form("abcx");
  expect_active("abcx");
  EXPECT_NE(at('x').stored.replica, at('a').stored.replica);
  EXPECT_EQ(identity('a').voters().replicas.size(), 4U);
}

TEST_F(Autopilot, CopiesInProductionFoundAClusterOnlyByABootstrapAndOnlyAll) {
  found("abc");
  for (const char name : {'x', 'y', 'z'}) at(name).is_in_production = true;
  copy('a', 'x');
  copy('b', 'y');
  copy('c', 'z');
  form("xyz");
  ticks(20);
  EXPECT_TRUE(refused('y', "the data directories of [x,y,z] are copies"));

  form("xy");
  bootstrap('y');
  EXPECT_TRUE(refused('y', "may be only on [c]"));
  form("xyz");
  expect_active("xyz");
  EXPECT_NE(identity('x').record().cluster, identity('a').record().cluster);
}

TEST_F(Autopilot, CopiesOfAllDirectoriesAreAClusterAgainInDevelopment) {
  found("abc");
  copy('a', 'x');
  copy('b', 'y');
  copy('c', 'z');
  form("xyz");
  expect_active("xyz");
  EXPECT_EQ(voters_at('x'), "xyz");
}

TEST_F(Autopilot, LearnersFoundNoClusterEvenAfterARestart) {
  found("a");
  add("xyz");
  identity('y').meet(identity('a').claim());
  perform('y');
  boot('y');
  form("xyz");
  EXPECT_TRUE(refused('x', "no voter of this cluster is up"));
}

TEST_F(Autopilot, EmptyMembersWaitForAManualBootstrap) {
  at('b').is_in_production = true;
  add("abc");
  form("abc");
  ticks(20);
  EXPECT_TRUE(refused('c', "run ringnode bootstrap"));
  bootstrap('c');
  expect_active("abc");
}

TEST_F(Autopilot, ABootstrapDoesNotOverruleVoters) {
  found("abc");
  add("x");
  form("ax");
  bootstrap('x');
  EXPECT_EQ(view_at('x'), "none");
}

TEST(ClusterIds, AreOrderedByAge) {
  const auto at = [](int hours, std::uint64_t random) {
    return cluster_of_ring(new_ring_at(std::chrono::hours(hours), random));
  };
  EXPECT_LT(at(500'000, UINT64_MAX), at(500'001, 0));
  EXPECT_LT(cluster_of_ring(std::int64_t{1} << 58), at(0, 0));
}

TEST(DepartedNames, AreForgottenDownToTheClusterSize) {
  Departures departures;
  departures.observe(set_of("abcde"), set_of("de"), {}, {});
  EXPECT_EQ(letters_of(departures.gone({}, 3, {})), "");
  EXPECT_EQ(letters_of(departures.gone(set_of("a"), 3, Instant() + kSurplusIsGone)), "bc");
}

TEST(DepartedNames, AreBoundedWithoutAClusterSize) {
  Departures departures;
  departures.observe(set_of("ayz"), set_of("a"), {}, {});
  departures.observe(set_of("abcdefghiyz"), set_of("a"), {}, Instant() + kSurplusIsGone);
  EXPECT_EQ(letters_of(departures.gone({}, 0, Instant() + kSurplusIsGone)), "");
  EXPECT_EQ(letters_of(departures.gone({}, 0, Instant() + 2 * kMemberIsGone)), "yz");
}

TEST(DepartedNames, CountAgainstAMajorityOnlyIfTheyHaveJustFailed) {
  Departures departures;
  departures.observe(set_of("abcd"), set_of("abc"), {}, {});
  departures.observe(set_of("abcd"), set_of("a"), set_of("b"), {});
  EXPECT_EQ(letters_of(departures.electorate()), "ac");
  departures.confirm_majority(Instant() + kPartitionShows);
  EXPECT_EQ(letters_of(departures.electorate()), "a");
}

TEST(DepartedNames, DoNotCountOnceAMajorityHasReplacedThem) {
  Departures departures;
  departures.observe(set_of("abcde"), set_of("abcde"), {}, {});
  departures.observe(set_of("abcde"), set_of("cde"), {}, {});
  departures.observe(set_of("abcdef"), set_of("cdef"), {}, {});
  EXPECT_EQ(letters_of(departures.electorate()), "abcdef");
  departures.confirm_majority({});
  EXPECT_EQ(letters_of(departures.electorate()), "bcdef");
}

}  // namespace
}  // namespace supervisorring::views_test
