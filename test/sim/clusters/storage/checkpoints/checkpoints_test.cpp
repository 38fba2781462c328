// What children save (storage/checkpoints/embedded_store.h), on whole members. Lives with kills:
// ringsim
// --class killed.
#include "storage/checkpoints/embedded_store.h"

#include <gtest/gtest.h>

#include "three_members.h"

namespace supervisorring {
namespace {

using sim::SimCluster;
using std::chrono::milliseconds;
using std::chrono::seconds;

class SavedCounters : public sim::ThreeMembers {
 protected:
  explicit SavedCounters(PartitionPolicy policy = PartitionPolicy::keep_all)
      : ThreeMembers([&] {
          sim::SimClusterOptions options{.children = 12, .keeps_list = true, .saves = true};
          options.partitions = policy;
          return options;
        }()) {}

  void SetUp() override {
    ThreeMembers::SetUp();
    for (const std::string& each : cluster.ids())
      if (cluster.owner(kN1, each) == kN2) id = each;
    ASSERT_FALSE(id.empty());
  }
  std::string id;  // of a counter on n2
};

TEST_F(SavedCounters, GoOnElsewhereWhenTheirMemberIsKilled) {
  ASSERT_EQ(cluster.increment(kN1, id), 1);
  ASSERT_EQ(cluster.increment(kN3, id), 2);
  cluster.crash(kN2);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.owner(kN1, id) != kN2; }, seconds(40)));
  cluster.advance(seconds(1));
  EXPECT_EQ(cluster.increment(kN1, id), 3);
}

// The call was taken for the move of a legacy member, whose state comes by migrate/3.
TEST_F(SavedCounters, GoOnWhenAStartOvertakesTheirFailover) {
  ASSERT_EQ(cluster.increment(kN1, id), 1);
  for (const char* member : {kN1, kN3}) cluster.fail_starts(member, true);
  cluster.crash(kN2);
  cluster.advance(milliseconds(500));
  for (const char* member : {kN1, kN3}) cluster.fail_starts(member, false);
  const auto started =
      cluster.call(kN1, atom("counters"), tuple(atom("start_child"), SimCluster::spec_of(id)));
  ASSERT_TRUE(started && started->is_tagged("ok", 2));
  EXPECT_EQ(cluster.increment(kN1, id), 2);
}

TEST_F(SavedCounters, GoOnWhenTheyCrash) {
  ASSERT_EQ(cluster.increment(kN1, id), 1);
  cluster.crash_child(kN1, id);
  cluster.advance(seconds(1));
  EXPECT_EQ(cluster.increment(kN1, id), 2);
}

// They began anew, and the next checkpoint took the place of the last one.
TEST_F(SavedCounters, GoOnWhenTheyAreRestartedByCall) {
  ASSERT_EQ(cluster.increment(kN1, id), 1);
  const Term owner = tuple(atom("counters"), atom(kN2));
  EXPECT_EQ(cluster.call(kN1, owner, tuple(atom("terminate_child"), atom(id))), atom("ok"));
  const auto restarted = cluster.call(kN1, owner, tuple(atom("restart_child"), atom(id)));
  ASSERT_TRUE(restarted && restarted->is_tagged("ok", 2));
  EXPECT_EQ(cluster.increment(kN1, id), 2);
}

TEST_F(SavedCounters, HaveEpochsThatGrowWithEachCopy) {
  const auto epoch = [&](const std::string& owner) {
    const auto answer = cluster.call(kN1, tuple(atom(id), atom(owner)), atom("epoch"));
    return answer ? answer->to_int64() : 0;
  };
  const std::int64_t first = epoch(kN2);
  EXPECT_GT(first, 0);
  EXPECT_EQ(epoch(kN2), first);
  ASSERT_EQ(cluster.increment(kN1, id), 1);
  cluster.crash_child(kN1, id);
  cluster.advance(seconds(1));
  const std::int64_t second = epoch(kN2);
  EXPECT_GT(second, first);
  cluster.crash(kN2);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.owner(kN1, id) != kN2; }, seconds(40)));
  cluster.advance(seconds(1));
  EXPECT_GT(epoch(*cluster.owner(kN1, id)), second);
}

// A request that had to wait or to be repeated still claimed an epoch after its instance had ended.
// That could outrank the successor, which was then replaced in the next view.
TEST_F(SavedCounters, ClaimNoEpochAfterTheyHaveEnded) {
  cluster.network().set_delay(kN2, kN3, milliseconds(200));
  cluster.crash(kN1);
  cluster.advance(milliseconds(600));
  cluster.network().run(kN2, [name = atom(id)](ProcessContext& context) {
    context.call(name, atom("epoch"), {}, [](ProcessContext&, const CallResult&) {});
  });
  cluster.advance(milliseconds(10));
  cluster.crash_child(kN2, id);
  cluster.advance(seconds(5));
  const auto epoch = cluster.call(kN2, atom(id), atom("epoch"));
  ASSERT_TRUE(epoch && epoch->is_int64());
  EXPECT_EQ(epoch->to_int64() % kEpochsInView, 0) << "it is not the first epoch of its view";
}

struct SavedCountersUnderQuorum : SavedCounters {
  SavedCountersUnderQuorum() : SavedCounters(PartitionPolicy::quorum) {}
};

// A member that hung has not heard yet that its counter goes on elsewhere: what it would count now
// is not in the state that the others have.
TEST_F(SavedCountersUnderQuorum, DoNotAnswerWhenTheyHaveBeenReplaced) {
  ASSERT_EQ(cluster.increment(kN1, id), 1);
  cluster.network().stall(kN2);
  ASSERT_TRUE(cluster.run_until(
      [&] { return cluster.owner(kN1, id) != kN2 && cluster.count(kN1, id) == 1; }, seconds(40)));
  ASSERT_EQ(cluster.increment(kN1, id), 2);
  std::optional<bool> answered;
  cluster.network().resume(kN2);
  cluster.network().run(kN2, [&](ProcessContext& context) {
    context.call(atom(id), atom("increment"), CallOptions{seconds(5)},
                 [&](ProcessContext&, const CallResult& result) { answered = result.ok; });
  });
  cluster.run_until([&] { return answered.has_value(); }, seconds(10));
  EXPECT_EQ(answered, false);
}

TEST_F(SavedCountersUnderQuorum, DoNotAnswerACallThatReachedTheCandidateBeforeItIsSaved) {
  for (const char* other : {kN1, kN3}) cluster.network().set_delay(kN2, other, milliseconds(50));
  cluster.order(kN2, "drain", {}, [](ProcessContext&, const Term&) {});
  std::string target;
  ASSERT_TRUE(cluster.run_until(
      [&] {
        for (const char* name : {kN1, kN3})
          cluster.network().run(name, [&](ProcessContext& context) {
            if (context.whereis(atom(id))) target = name;
          });
        return !target.empty();
      },
      seconds(5)));
  const char* const third = target == kN1 ? kN3 : kN1;
  cluster.network().stall(third);
  std::optional<bool> answered;
  cluster.network().run(target, [&](ProcessContext& context) {
    context.call(atom(id), atom("increment"), CallOptions{seconds(5)},
                 [&](ProcessContext&, const CallResult& result) { answered = result.ok; });
  });
  cluster.advance(milliseconds(500));
  EXPECT_EQ(answered, std::nullopt);
  cluster.network().resume(third);
  cluster.advance(seconds(1));
  EXPECT_EQ(answered, true);
}

// The other side of a partition had claimed a newer epoch. The copy that stayed afterwards could
// not save any more, for as long as it ran.
TEST_F(SavedCounters, GoOnAfterTheyHaveRunTwice) {
  ASSERT_EQ(cluster.increment(kN1, id), 1);
  for (const char* other : {kN1, kN3}) cluster.network().cut(kN2, other);
  ASSERT_TRUE(cluster.run_until(
      [&] { return cluster.owner(kN1, id) != kN2 && cluster.count(kN1, id) == 1; }, seconds(40)));
  ASSERT_EQ(cluster.increment(kN1, id), 2);
  for (const char* other : {kN1, kN3}) cluster.network().heal(kN2, other);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.owner(kN1, id) == kN2; }, seconds(90)));
  cluster.advance(seconds(5));
  EXPECT_TRUE(cluster.increment(kN1, id).has_value());
}

// Members that had met each other one after the other confirmed nothing for ten seconds.
TEST(YoungRing, AnswersAfterACheckpointAtOnce) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SimCluster cluster({.seed = seed, .children = 12, .keeps_list = true, .saves = true});
    cluster.network().set_jitter(milliseconds(3));
    cluster.start("n1@h1");
    cluster.start("n2@h2", "n1@h1");
    cluster.start("n3@h3", "n1@h1");
    ASSERT_TRUE(cluster.run_until(
        [&] {
          return std::ranges::all_of(cluster.running(), [&](const std::string& name) {
            return cluster.view(name).settled && cluster.up(name).size() == 3 &&
                   !cluster.copies(name).empty();
          });
        },
        seconds(1)));
    cluster.run_until([&] { return cluster.count("n1@h1", cluster.ids().back()).has_value(); },
                      seconds(5));
    for (const std::string& id : cluster.ids()) {
      if (!cluster.count("n1@h1", id)) continue;  // it is on its way
      const Instant asked = cluster.network().time().now;
      EXPECT_TRUE(cluster.increment("n1@h1", id).has_value()) << "seed " << seed;
      EXPECT_LT(cluster.network().time().now - asked, seconds(1)) << "seed " << seed << ", " << id;
    }
  }
}

TEST_F(SavedCounters, AreForgottenWhenATemporaryOneEnds) {
  const Term spec = parse_term(
                        "{t, {gen_server, start_link, [{local, t}, counter, t, []]}, "
                        "temporary, 2000, worker, [counter]}")
                        .value();
  const auto ask = [&](const char* function, std::vector<Term> arguments) {
    std::optional<Term> answer;
    cluster.order(kN1, function, std::move(arguments),
                  [&](ProcessContext&, const Term& got) { answer = got; });
    cluster.run_until([&] { return answer.has_value(); }, seconds(10));
    return answer.value_or(Term());
  };
  const auto states = [&] { return ask("status", {}).at("saved").at("states").to_int64(); };
  const std::int64_t before = states();
  ASSERT_TRUE(ask("start_child", {atom("counters"), spec}).is_tagged("ok", 2));
  ASSERT_EQ(cluster.increment(kN1, "t"), 1);
  EXPECT_EQ(states(), before + 1);
  cluster.crash_child(kN1, "t");
  cluster.advance(seconds(1));
  EXPECT_EQ(states(), before);
}

}  // namespace
}  // namespace supervisorring
