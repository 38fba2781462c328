// When a write commits, and when a barrier passes.
#include "replicas.h"

namespace supervisorring::store::test {
namespace {

using Commits = ThreeReplicas;

TEST_F(Commits, FromTheMemoryOfAllMembersUntilTheDisksFallBehind) {
  for (auto& [name, node] : nodes) node.disk.hangs = true;
  EXPECT_TRUE(commits("a", put("a", "k", "1"), milliseconds(20)));
  EXPECT_EQ(get("c", "k"), "1");
  advance(kMaxUnsyncedTime);
  const Sequence second = put("a", "k", "2");
  EXPECT_FALSE(commits("a", second, seconds(2)));
  nodes["b"].disk.hangs = false;
  EXPECT_TRUE(commits("a", second, milliseconds(100)));
}

TEST_F(Commits, OnTheDisksOfAMajorityWhileAMemberHangs) {
  nodes["c"].hangs = true;
  const Sequence first = put("a", "k", "1");
  EXPECT_FALSE(commits("a", first, kLagTime - kTurn));
  EXPECT_TRUE(commits("a", first, 2 * kTurn));
  EXPECT_TRUE(commits("a", put("a", "k", "2"), 5 * kTurn)) << "later writes do not wait again";
  start("a");
  start("b");
  EXPECT_EQ(get("a", "k") + get("b", "k"), "22");
}

// The next transaction began just before a released writer wrote again, so each write took two.
TEST_F(Commits, OfOneWriterTakeOneSyncEachOnASlowAndBusyDisk) {
  sync_disks = 2;
  kill("c");
  install({"a", "b"}, {});
  nodes["b"].disk.takes = milliseconds(400);
  const Instant began = now;
  for (int i = 0; i < 10; ++i) {
    const Sequence write = put("a", "k", std::to_string(i));
    advance(milliseconds(100));
    put("a", "other", "1");
    ASSERT_TRUE(commits("a", write, seconds(1)));
  }
  EXPECT_LT(now - began, 10 * milliseconds(500));
}

TEST_F(Commits, WithSyncDoNotWaitForTheDiskOfAMinority) {
  sync_disks = 2;
  nodes["c"].disk.hangs = true;
  form({"a", "b", "c"});
  EXPECT_TRUE(commits("a", put("a", "k", "1"), 5 * kTurn));
}

TEST_F(Commits, WithSyncDoNotWaitForAFarMemberWhoseBarrierStillSeesThem) {
  sync_disks = 2;
  form({"a", "b", "c"});
  set_round_trip("c", milliseconds(80));
  for (int i = 1; i <= 20; ++i)
    ASSERT_TRUE(commits("a", put("a", "k", std::to_string(i)), 5 * kTurn));
  ASSERT_NE(get("c", "k"), "20");

  const Round barrier = at("c").barrier(now);
  ASSERT_TRUE(run_until([&] { return at("c").outbox().passed() >= barrier; }, milliseconds(90)));
  EXPECT_EQ(get("c", "k"), "20");
}

// The third member has the slowest disk, so no commit needs it.
struct CommitsBesideASpare : ThreeReplicas {
  CommitsBesideASpare() {
    sync_disks = 2;
    nodes["c"].disk.takes = milliseconds(20);
    form({"a", "b", "c"});
    for (const char* const value : {"first", "held"})
      EXPECT_TRUE(commits("a", put("a", "k", value), 5 * kTurn));
    advance(kTurn);
    EXPECT_EQ(get("c", "k"), "first");
  }
};

TEST_F(CommitsBesideASpare, ReachItInABatch) {
  EXPECT_TRUE(commits("a", put("a", "j", "also held"), 5 * kTurn));
  advance(kGatherForSpare);
  EXPECT_EQ(get("c", "k"), "held");
  EXPECT_EQ(get("c", "j"), "also held");
}

TEST_F(CommitsBesideASpare, AreSentForItsBarrier) {
  const Round barrier = at("c").barrier(now);
  ASSERT_TRUE(run_until([&] { return at("c").outbox().passed() >= barrier; }, 5 * kTurn));
  EXPECT_EQ(get("c", "k"), "held");
}

TEST_F(CommitsBesideASpare, AreSentForABarrierThatTravelsWithAWrite) {
  put("c", "j", "claim");
  const Round barrier = at("c").barrier(now);
  ASSERT_TRUE(run_until([&] { return at("c").outbox().passed() >= barrier; }, 8 * kTurn));
  EXPECT_EQ(get("c", "k"), "held");
}

TEST_F(CommitsBesideASpare, TurnToItWhenTheOtherMemberHangs) {
  nodes["b"].hangs = true;
  nodes["c"].disk.takes = {};
  EXPECT_TRUE(commits("a", put("a", "k", "urgent"), milliseconds(35)));
}

TEST_F(Commits, WithoutSyncWaitForAFarMember) {
  set_round_trip("c", milliseconds(80));
  const Sequence write = put("a", "k", "1");
  EXPECT_FALSE(commits("a", write, milliseconds(75)));
  EXPECT_TRUE(commits("a", write, 3 * kTurn));
}

TEST_F(Commits, CountOnlyTheDisksOfVotersTowardAQuorum) {
  at("a").set_group({.view = ViewId{1},
                     .others = {"b", "c"},
                     .sync_disks = 1,
                     .present_voters = {"b"},
                     .voter_disks = 1});
  nodes["c"].disk.hangs = true;
  EXPECT_TRUE(commits("a", put("a", "k", "1"), 5 * kTurn));
  nodes["b"].disk.hangs = true;
  EXPECT_FALSE(commits("a", put("a", "k", "2"), seconds(3)));
}

TEST_F(Commits, NotFromTheMemoryOfAMajority) {
  nodes["c"].hangs = nodes["b"].disk.hangs = true;
  EXPECT_FALSE(commits("a", put("a", "k", "1"), seconds(3)));
}

TEST_F(Commits, NotWithoutAllMembersWhereThereAreNoVoters) {
  install({"a", "b", "c"}, {});
  nodes["c"].hangs = true;
  EXPECT_FALSE(commits("a", put("a", "k", "1"), seconds(3)));
}

TEST_F(Commits, OnlyWithBothMajoritiesWhileTheVotersChange) {
  install({"a", "b", "c"}, {{"a", "b", "c"}, {"a", "c"}});
  advance(milliseconds(50));
  nodes["c"].hangs = true;
  EXPECT_FALSE(commits("a", put("a", "k", "1"), seconds(3)));
}

TEST_F(Commits, NotByAVoterThatHasInstalledALaterView) {
  install({"b", "c"}, {{"a", "b", "c"}});
  nodes["c"].hangs = true;
  EXPECT_FALSE(commits("a", put("a", "k", "1"), seconds(3)));
}

TEST_F(Commits, AreRefusedOnceNoDiskWorksAndGoOnAfterwards) {
  for (auto& [name, node] : nodes) node.disk.fails = true;
  put("a", "k", "1");
  advance(seconds(2));
  const auto refused = at("a").write({{"k", ""}, {{Epoch{1}, 2, Value::of("2")}}}, now);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error(), "too few members can write: full");
  nodes["a"].disk.fails = false;
  advance(seconds(2));
  start("a");
  EXPECT_EQ(get("a", "k"), "1");
}

TEST_F(Commits, AreSeenByALaggardOnceItsBarrierHasPassed) {
  stalled.insert({"a", "c"});
  ASSERT_TRUE(commits("a", put("a", "k", "1"), seconds(1)));
  ASSERT_EQ(get("c", "k"), "");
  const Round barrier = at("c").barrier(now);
  ASSERT_TRUE(run_until([&] { return at("c").outbox().passed() >= barrier; }, seconds(1)));
  EXPECT_EQ(get("c", "k"), "1");
}

TEST_F(Commits, ThatAHungMemberHasNotSentHoldUpNoBarrier) {
  stalled.insert({"b", "c"});
  put("c", "k", "sent");
  put("a", "j", "answered by c");
  advance(kTurn);
  put("c", "k", "gathered");
  advance(kTurn);
  nodes["c"].hangs = true;
  const Round barrier = at("a").barrier(now);
  EXPECT_TRUE(run_until([&] { return at("a").outbox().passed() >= barrier; }, seconds(1)));
  EXPECT_EQ(get("a", "k"), "sent");
}

TEST_F(Commits, QueueABoundedAmountForAMemberThatHangs) {
  limits.window_bytes = limits.outbox_bytes = 20'000;
  form({"a", "b", "c"});
  nodes["c"].hangs = true;
  for (int i = 0; i < 200; ++i)
    ASSERT_TRUE(commits("a", put("a", std::to_string(i), std::string(2'000, 'x')), seconds(1)));
  std::size_t queued = 0;
  for (const std::string& message : links[{"a", "c"}]) queued += message.size();
  EXPECT_LT(queued, 25'000u);
  nodes["c"].hangs = false;
  advance(seconds(3));
  EXPECT_EQ(contents("c"), contents("a"));
  EXPECT_FALSE(at("a").outbox().somebody_lags());
}

TEST_F(Commits, OfADeletionVoidALateWriteBelowItsFloor) {
  fill("a", 1);
  disconnect("c", "a");
  disconnect("c", "b");
  put("c", "k0", "fenced");
  ASSERT_TRUE(at("a").write({.key = {"k0", ""}, .floor = Epoch{2}}, now));
  connect_all();
  advance(seconds(1));
  for (const auto& [name, node] : nodes) EXPECT_EQ(get(name, "k0"), "") << name;
}

}  // namespace
}  // namespace supervisorring::store::test
