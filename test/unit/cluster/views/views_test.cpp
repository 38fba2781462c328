// How members agree on views, case by case.
#include "view_members.h"

namespace supervisorring::views_test {
namespace {

class AgreedViews : public testing::Test, public ViewMembers {};

TEST_F(AgreedViews, ThreeMembersFoundARingAndAllVote) {
  found("abc");
  expect_active("abc");
  EXPECT_EQ(voters_at('c'), "abc");
}

TEST_F(AgreedViews, AMinorityFoundsNoRingAndSaysWhy) {
  ring = "abc";
  boot('a');
  form("a");
  ticks(20);
  EXPECT_EQ(view_at('a'), "none");
  EXPECT_TRUE(refused('a', "a quorum of [a,b,c] has to found the ring"));
}

TEST_F(AgreedViews, OnlyTheSideWithAQuorumInstallsAView) {
  found("abc");
  const std::size_t before = at('a').installed.size();
  form("a");
  form("bc");
  ticks(20);
  expect_active("bc");
  EXPECT_EQ(at('a').installed.size(), before);
  EXPECT_FALSE(identity('a').voters().has_quorum(core('a').candidates()));
  EXPECT_TRUE(refused('a', "1 of 3 voters is up, which is no quorum"));
  EXPECT_EQ(voters_at('b'), "abc") << "a member that is down still votes";
}

TEST_F(AgreedViews, GossipAloneDoesNotMakeAMinorityAQuorum) {
  found("abc");
  ring = "a";
  form("a");
  ticks(20);
  EXPECT_EQ(voters_at('a'), "abc");
  EXPECT_EQ(view_at('a'), "abc");
}

TEST_F(AgreedViews, UnderKeepAllBothSidesGoOnAndNobodyIsFenced) {
  quorum = false;
  found("abc");
  form("a");
  form("bc");
  expect_active("a");
  expect_active("bc");
  const ViewNumber highest = std::max(core('a').promised(), core('b').promised());
  form("abc");
  expect_active("abc");
  EXPECT_GT(core('a').view()->number, highest);
  for (auto& [name, m] : members) EXPECT_EQ(m.times_fenced, 0) << name;
}

TEST_F(AgreedViews, AMemberThatMissedAViewIsExcludedAndThenFencedOnce) {
  found("abc");
  form("ab");
  connect('a', 'c');
  settle();
  EXPECT_EQ(core('c').phase(), Phase::excluded);
  form("abc");
  expect_active("abc");
  EXPECT_EQ(at('c').times_fenced, 1);
  EXPECT_EQ(at('a').times_fenced + at('b').times_fenced, 0);
}

TEST_F(AgreedViews, AConnectionThatWasLostBringsANewViewAndFencesNobody) {
  found("abc");
  const ViewNumber before = core('a').view()->number;
  disconnect('b', 'c');
  form("abc");
  ticks(8);
  expect_active("abc");
  EXPECT_GT(core('a').view()->number, before);
  for (auto& [name, m] : members) EXPECT_EQ(m.times_fenced, 0) << name;
}

TEST_F(AgreedViews, AStaleLeaderGetsNoPromiseAndNoInstall) {
  found("abc");
  View stale = *core('b').view();
  core('a').renew();
  perform('a');
  settle();
  const View current = *core('b').view();
  tell('a', 'b', tuple(atom("prepare"), to_term(current.number), integer(0), T("[a,b,c]")));
  ASSERT_EQ(links.at({'b', 'a'}).size(), 1u);
  EXPECT_EQ(links.at({'b', 'a'})[0], tuple(atom("renew"), to_term(current.number)));
  for (const ViewNumber number : {stale.number, current.number, current.number + 1}) {
    stale.number = number;
    tell('a', 'b', tuple(atom("install"), to_term(stale)));
    EXPECT_EQ(at('b').installed.back().number, current.number);
  }
}

TEST_F(AgreedViews, NoMemberIsDroppedWhileAnotherCountsItAsAlive) {
  found("abc");
  disconnect('a', 'c');
  at('a').around.up = set_of("ab");
  observe('a');
  ticks(20);
  EXPECT_EQ(view_at('b'), "abc");
  form("ab");
  expect_active("ab");
}

TEST_F(AgreedViews, AMemberThatLeavesStaysWhileItAnswersProbesAndGoesWithItsGoodbye) {
  found("abc");
  at('c').around.departing = true;
  for (const char name : ring) {
    at(name).around.up = set_of("ab");
    observe(name);
  }
  ticks(40);
  EXPECT_EQ(view_at('a'), "abc");
  core('c').say_goodbye();
  perform('c');
  settle();
  EXPECT_EQ(view_at('a') + view_at('b'), "abab");
}

TEST_F(AgreedViews, ASilentMemberIsDroppedAfterItsProbes) {
  found("abc");
  stalled = {'c'};
  for (const char name : {'a', 'b'}) {
    at(name).around.up = set_of("ab");
    observe(name);
  }
  ticks(ViewCandidates::kMaxUnansweredProbes - 1);
  EXPECT_EQ(view_at('a'), "abc");
  ticks(1);
  EXPECT_EQ(view_at('a') + view_at('b'), "abab");
}

// A member that writes its file handles nothing meanwhile, and its messages leave afterwards.
TEST_F(AgreedViews, MembersOnSlowDisksComeToRest) {
  found("abc");
  for (const int ticks_per_write : {0, 3, 5, 8}) {
    std::map<char, int> writes, busy_until;
    for (auto& [name, m] : members) writes[name] = m.times_stored;
    core('a').renew();
    perform('a');
    for (int now = 0; now < 200; ++now) {
      const auto is_free = [&](char name) {
        if (std::exchange(writes[name], at(name).times_stored) != at(name).times_stored)
          busy_until[name] = now + ticks_per_write;
        return busy_until[name] <= now;
      };
      for (const char name : ring)
        if (is_free(name)) tick(name);
      for (int hop = 0; hop < 10; ++hop)
        for (auto& [link, queue] : links)
          while (is_free(link.first) && is_free(link.second) && deliver(link)) {}
      for (const char name : ring)
        if (is_free(name)) catch_up(name);
    }
    SCOPED_TRACE(ticks_per_write);
    expect_active("abc");
  }
}

TEST_F(AgreedViews, VotersChangeOneAtATimeThroughAViewWithBothSets) {
  found("a");
  ring = "abcd";
  for (const char name : {'b', 'c', 'd'}) boot(name);
  form("abcd");
  expect_active("abcd");
  std::string history;
  for (const View& view : at('a').installed) {
    const std::string now =
        " " + letters_of(view.voters.previous) + ">" + letters_of(view.voters.current);
    if (!history.ends_with(now)) history += now;
  }
  EXPECT_EQ(history, " >a a>ab ab>abc abc>abcd >abcd");
}

TEST_F(AgreedViews, AChangeOfTheVotersDoesNotEndBeforeItsQuorumHasCaughtUp) {
  found("b");
  ring = "abc";
  for (const char name : {'a', 'c'}) {
    boot(name);
    at(name).catches_up = false;
  }
  form("abc");
  for (int i = 0; i < 3; ++i) {
    core('b').renew();
    perform('b');
    settle();
  }
  // With the tie-break, b is a quorum of two voters by itself, but not of three.
  EXPECT_EQ(letters_of(identity('b').voters().previous), "ab");
  at('a').catches_up = true;
  settle();
  EXPECT_FALSE(identity('b').voters().changing());
  EXPECT_EQ(voters_at('b'), "abc");
}

TEST_F(AgreedViews, AMemberThatRetiresIsNoVoterAnyMoreAndTheLastOneStays) {
  found("abc");
  at('a').around.retires = true;
  observe('a');
  settle();
  EXPECT_EQ(voters_at('b'), "bc");
  for (const char name : ring) {
    at(name).around.retires = true;
    observe(name);
  }
  settle();
  EXPECT_EQ(voters_at('b').size(), 1u);
  expect_active("abc");
}

TEST_F(AgreedViews, AQuorumRemovesAVoterThatTheRingHasForgotten) {
  found("abc");
  ring = "bc";
  form("bc");
  EXPECT_EQ(voters_at('b'), "bc");
  EXPECT_FALSE(identity('b').voters().changing());
}

TEST_F(AgreedViews, TheFileIsWrittenOnceForManyViewsAndARestartSkipsWhatItReserves) {
  quorum = false;
  found("a");
  for (int i = 0; i < 10; ++i) {
    core('a').renew();
    perform('a');
    settle();
  }
  EXPECT_EQ(at('a').installed.size(), 11u);
  EXPECT_EQ(at('a').times_stored, 1);
  const ViewNumber reserved = at('a').stored.reserved;
  boot('a');
  form("a");
  EXPECT_GT(core('a').view()->number, reserved);
}

TEST_F(AgreedViews, AViewIsAboveEveryEpochThatAMemberHasStored) {
  found("ab");
  at('b').around.highest_epoch = next(first_epoch(ViewNumber{500}));
  observe('b');
  core('a').renew();
  perform('a');
  settle();
  expect_active("ab");
  EXPECT_GT(core('a').view()->number, ViewNumber{500});
}

TEST_F(AgreedViews, AWipedMemberAndAStaleOneWaitForTheMemberWithTheWrites) {
  found("abc");
  form("bc");
  wipe('b');
  form("ab");
  ticks(20);
  EXPECT_EQ(view_at('b'), "none");
  EXPECT_TRUE(refused('a', "the latest checkpoints may be only on [c]"));
  form("abc");
  expect_active("abc");
}

// A write may have committed on the disks of b and c while a lagged.
TEST_F(AgreedViews, AWipedMemberAndARestartedOneWaitForTheThird) {
  found("abc");
  boot('a');
  wipe('b');
  form("ab");
  EXPECT_EQ(view_at('b'), "none");
  EXPECT_TRUE(refused('a', "the latest checkpoints may be only on [c]"));
}

TEST_F(AgreedViews, AVoterRetiresOnlyWhenAQuorumOfThoseThatStayHasSynced) {
  found("abcd");
  slow_disks = {'c', 'd'};
  at('a').around.retires = true;
  observe('a');
  settle();
  core('a').renew();
  perform('a');
  settle();
  EXPECT_TRUE(identity('a').voters().changing());
  core('c').synced();
  perform('c');
  settle();
  EXPECT_FALSE(identity('a').voters().changing());
  EXPECT_EQ(voters_at('a'), "bcd");
}

TEST_F(AgreedViews, AWipedMemberCountsOnceItHasCaughtUp) {
  found("abc");
  wipe('a');
  form("abc");
  form("ab");
  expect_active("ab");
  EXPECT_EQ(at('a').warnings, std::vector<std::string>());
}

TEST_F(AgreedViews, ARestartedMemberGoesOnWithOneThatWasInItsLastView) {
  found("abc");
  boot('b');
  form("ab");
  expect_active("ab");
  EXPECT_EQ(at('a').warnings, std::vector<std::string>());
}

TEST_F(AgreedViews, AQuorumThatHasRestartedGoesOnWithAWarning) {
  found("abc");
  boot('a');
  boot('b');
  form("ab");
  expect_active("ab");
  EXPECT_TRUE(warned('a', "a quorum of the voters has restarted ([a,b])"));
}

TEST_F(AgreedViews, ASecondViewOfAFoundingIsNoRestart) {
  at('a').catches_up = false;
  found("a");
  core('a').renew();
  observe('a');
  EXPECT_GE(at('a').installed.size(), 2U);
  EXPECT_EQ(at('a').warnings, std::vector<std::string>());
}

TEST_F(AgreedViews, TwoRingsMergeIntoTheLargerOneWithAWarning) {
  found("a");
  found("bc");
  const std::int64_t larger = identity('b').voters().ring;
  ring = "abc";
  form("abc");
  expect_active("abc");
  EXPECT_EQ(identity('a').voters().ring, larger);
  EXPECT_EQ(voters_at('a'), "abc");
  EXPECT_TRUE(warned('a', "[a] come from another ring"));
}

TEST_F(AgreedViews, ALegacyMemberSuspendsThemAndTheSameVotersGoOn) {
  found("ab");
  const ViewNumber before = core('a').view()->number;
  const Voters voters = identity('a').voters();
  for (const char name : ring) {
    at(name).around.older_members = true;
    observe(name);
  }
  ticks(10);
  EXPECT_EQ(view_at('a') + view_at('b'), "nonenone");
  EXPECT_EQ(at('a').stored.voters, voters);
  for (const char name : ring) {
    at(name).around.older_members = false;
    observe(name);
  }
  settle();
  expect_active("ab");
  EXPECT_GT(core('a').view()->number, before);
  EXPECT_EQ(identity('a').voters().ring, voters.ring);
  EXPECT_EQ(at('a').times_fenced + at('b').times_fenced, 0);
}

TEST_F(AgreedViews, AMemberThatWasCutOffBesideALegacyOneIsFenced) {
  found("abc");
  at('c').around.older_members = true;
  form("c");
  form("ab");
  at('c').around.older_members = false;
  form("abc");
  expect_active("abc");
  EXPECT_EQ(at('c').times_fenced, 1);
}

TEST_F(AgreedViews, AMalformedMessageIsAnErrorAndChangesNothing) {
  found("ab");
  for (const char* text : {"hello", "{prepare, 9, 0, []}", "{prepare, 9, 0, [b]}", "{renew, -1}",
                           "{prepare, x, 0, [a,b]}", "{promise, 1, none}", "{install, {1}}"}) {
    const auto taken = core('b').received(name_of('a'), T(text));
    ASSERT_FALSE(taken) << text;
    EXPECT_TRUE(taken.error().starts_with("views, from a: ")) << taken.error();
    EXPECT_TRUE(core('b').take_effects().empty()) << text;
  }
  expect_active("ab");
}

}  // namespace
}  // namespace supervisorring::views_test
