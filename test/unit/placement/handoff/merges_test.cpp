// Handoffs to a member that runs the child already.
#include "handoff_pair.h"

namespace supervisorring::handoff {
namespace {

TEST(HandoffMerges, PauseBothInstancesAndKeepTheTargets) {
  for (const Order order : kOrders) {
    HandoffPair pair;
    pair.run_at(pair.b, 30);
    const Term stays = pair.b.pid;
    pair.begin(order);
    pair.run("a:Transfer");
    EXPECT_TRUE(pair.a.paused && pair.b.paused);
    EXPECT_TRUE(pair.a.source.is_past_return(kId));
    EXPECT_EQ(pair.run(), "a:Transfer commit b:Absorb taken a:Retire open b:Resume");
    EXPECT_EQ(pair.where(), "b=37");
    EXPECT_EQ(pair.b.pid, stays);
    EXPECT_TRUE(pair.dropped.empty());
  }
}

TEST(HandoffMerges, RestartAStoppedInstanceThatAnotherHasOvertaken) {
  HandoffPair pair;
  pair.native = false;
  pair.begin(Order::stop_first);
  pair.run("a:Stop");
  pair.run_at(pair.b, 30);
  pair.run();
  EXPECT_TRUE(pair.a.pid.is_pid() && !pair.a.paused) << pair.where();
  EXPECT_TRUE(pair.b.pid.is_pid() && !pair.b.paused) << pair.where();
  EXPECT_TRUE(pair.dropped.empty());
}

TEST(HandoffMerges, ThatFailLeaveBothInstancesRunning) {
  for (const char* command : {"b:Pause", "a:Pause", "a:Transfer", "b:Absorb"}) {
    HandoffPair pair;
    pair.run_at(pair.b, 30);
    pair.failing = command;
    pair.begin();
    pair.run();
    EXPECT_EQ(pair.where(), "a=7 b=30") << command;
  }
}

TEST(HandoffMerges, WithoutAConflictFunctionReportTheLoss) {
  for (const bool native : {true, false}) {
    HandoffPair pair;
    pair.native = native;
    pair.has_callback = false;
    pair.run_at(pair.b, 30);
    pair.begin();
    pair.run();
    EXPECT_EQ(pair.where(), "b=30");
    EXPECT_EQ(pair.dropped.size(), 1u);
  }
}

TEST(HandoffMerges, TellTheTransferWhichHistoryIsLonger) {
  const std::pair<History, Longer> cases[] = {
      {seconds(5), Longer::from}, {seconds(50), Longer::to}, {std::nullopt, Longer::unknown}};
  for (const auto& [of_target, longer] : cases) {
    HandoffPair pair;
    pair.run_at(pair.b, 30);
    pair.a.history = seconds(20);
    pair.b.history = of_target;
    pair.begin();
    pair.run();
    EXPECT_EQ(pair.longer, longer);
  }
}

TEST(HandoffMerges, WithoutAConflictFunctionTheShorterHistoryGivesWay) {
  HandoffPair pair;
  pair.has_callback = false;
  pair.run_at(pair.b, 30);
  pair.a.history = seconds(20);
  pair.b.history = seconds(5);
  pair.begin();
  pair.run();

  EXPECT_EQ(pair.where(), "a=7 b=30 paused");
  const auto arrivals = pair.b.target.take_arrivals();
  ASSERT_EQ(arrivals.size(), 1u);
  EXPECT_TRUE(arrivals[0].gives_way);
}

TEST(HandoffMerges, WithoutAConflictFunctionDiscardTheCheckpointOfTheStateThatIsLost) {
  for (const bool falls_back : {false, true}) {
    HandoffPair pair;
    pair.native = false;
    pair.has_callback = false;
    pair.falls_back = falls_back;
    pair.saved.named = kHolder;
    pair.saved_at_b.named = kNext;
    pair.run_at(pair.b, 30);
    pair.begin();
    pair.run();
    EXPECT_EQ(pair.dropped_lineage, falls_back ? kNext : kHolder);
  }
}

TEST(HandoffMerges, ReportTheLossAlsoWhenTheCommitHadToBeRepeated) {
  for (const bool opened : {false, true}) {
    HandoffPair pair;
    pair.has_callback = false;
    pair.run_at(pair.b, 30);
    pair.begin();
    pair.run("taken");
    pair.disconnect();
    if (opened) pair.b.target.open_all();
    pair.a.source.repeat_commits(kNext);
    pair.run();
    EXPECT_EQ(pair.where(), "b=30");
    EXPECT_EQ(pair.dropped.size(), 1u) << opened;
  }
}

TEST_F(Handoffs, AnAncestorYieldsWithoutAConflict) {
  saved.stands = Standing::stale;
  run_at(b, 30);
  begin();
  EXPECT_EQ(run(), "offer b:Pause running a:Pause commit b:Absorb taken a:Retire open b:Resume");
  EXPECT_EQ(where(), "b=30");
  EXPECT_TRUE(dropped.empty());
}

TEST(HandoffMerges, AReplayMergesAShadowAndDiscardsIt) {
  for (const bool has_conflict : {true, false}) {
    HandoffPair pair;
    pair.native = false;
    pair.has_callback = has_conflict;
    Plan replay = pair.plan();
    replay.target = kHolder;
    replay.purpose = Purpose::replay;
    pair.a.source.begin(replay, pair.now);
    EXPECT_EQ(pair.run(), "offer a:Start started a:Pause a:Transfer abort a:Resume a:Discard");
    EXPECT_EQ(pair.a.pid, replay.instance.pid);
    EXPECT_EQ(pair.where(), "a=7");
    EXPECT_EQ(pair.dropped.size(), has_conflict ? 0u : 1u);
  }
}

}  // namespace
}  // namespace supervisorring::handoff
