// Under `quorum` a member may lack what has committed. Here n1's messages to n3 take 400 ms.
#include "three_members.h"

namespace supervisorring::lagging_member_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class LaggingMember : public sim::ThreeMembers {
 protected:
  LaggingMember()
      : ThreeMembers([] {
          sim::SimClusterOptions options{.children = 12, .keeps_list = true, .saves = true};
          options.partitions = PartitionPolicy::quorum;
          options.list_sync = milliseconds(2);
          options.states_on_disk = true;
          return options;
        }()) {}

  void SetUp() override {
    ThreeMembers::SetUp();
    for (const std::string& each : cluster.ids())
      if (cluster.owner(kN1, each) == kN3) id = each;
  }
  Term ask(const char* member, const char* function, std::vector<Term> arguments) {
    std::optional<Term> answer;
    cluster.order(member, function, std::move(arguments),
                  [&](ProcessContext&, const Term& got) { answer = got; });
    cluster.run_until([&] { return answer.has_value(); }, seconds(10));
    return answer.value_or(atom("no_answer"));
  }
  Term change(const char* function) { return ask(kN3, function, {atom("counters"), atom(id)}); }
  std::int64_t states(const char* member) {
    return ask(member, "status", {}).at("saved").at("states").to_int64();
  }
  // n3's counter is terminated, and gets the count 7 without n3.
  void import_without_n3() {
    ASSERT_EQ(change("terminate_child"), atom("ok"));
    cluster.network().set_delay(kN1, kN3, milliseconds(400));
    const Term record = tuple(atom("state"), tuple(atom("counters"), atom(id)), integer(7));
    const Instant began = cluster.network().time().now;
    ASSERT_EQ(ask(kN1, "store", {tuple(atom("import"), list({record}), atom("true"))}),
              tuple(atom("ok"), integer(0)));
    ASSERT_LT(cluster.network().time().now - began, milliseconds(200));
  }

  std::string id;
};

TEST_F(LaggingMember, StartsAChildFromAStateThatItHasNotSeen) {
  import_without_n3();
  ASSERT_TRUE(change("restart_child").is_tagged("ok", 2));
  EXPECT_EQ(cluster.increment(kN3, id), 8);
}

TEST_F(LaggingMember, LosesNothingByClaimingItsStaleCopy) {
  ASSERT_EQ(cluster.increment(kN3, id), 1);
  ASSERT_EQ(ask(kN1, "store", {atom("restart_stale")}), atom("ok"));
  cluster.advance(seconds(1));
  import_without_n3();
  ASSERT_TRUE(change("restart_child").is_tagged("ok", 2));
  EXPECT_EQ(cluster.increment(kN3, id), 8);
}

TEST_F(LaggingMember, ListsIt) {
  import_without_n3();
  EXPECT_EQ(ask(kN3, "stored_page", {atom("counters"), atom("start")})[1], list({atom(id)}));
}

TEST_F(LaggingMember, BacksItUp) {
  import_without_n3();
  EXPECT_EQ(ask(kN3, "store", {tuple(atom("export"), atom("start"))})[1].size(), 1u);
}

TEST_F(LaggingMember, DeletesIt) {
  import_without_n3();
  ASSERT_EQ(change("delete_child"), atom("ok"));
  cluster.advance(seconds(2));
  for (const char* member : {kN1, kN2, kN3}) EXPECT_EQ(states(member), 0) << member;
}

// The result of deleting the checkpoints was ignored.
TEST_F(LaggingMember, ReportsADeletionThatNobodyHasConfirmed) {
  ASSERT_EQ(cluster.increment(kN3, id), 1);
  ASSERT_EQ(change("terminate_child"), atom("ok"));
  for (const char* other : {kN1, kN2}) cluster.network().stall(other);
  std::optional<Term> answer;
  cluster.network().run(kN3, [&](ProcessContext& context) {
    context.call(atom("counters"), tuple(atom("delete_child"), atom(id)), {seconds(9)},
                 [&](ProcessContext&, const CallResult& result) { answer = result.value; });
  });
  cluster.advance(seconds(10));
  EXPECT_EQ(answer, tuple(atom("error"), atom("not_replicated")));
}

}  // namespace
}  // namespace supervisorring::lagging_member_test
