// The list of added children that the members keep (storage/specs/replicated_lists.h), on whole
// members.
#include "storage/specs/replicated_lists.h"

#include <gtest/gtest.h>

#include "three_members.h"

namespace supervisorring {
namespace {

using sim::SimCluster;
using sim::SimDisk;
using std::chrono::milliseconds;
using std::chrono::seconds;

class ListedChildren : public sim::ThreeMembers {
 protected:
  explicit ListedChildren(std::optional<PartitionPolicy> policy = {})
      : ThreeMembers({.children = 1, .partitions = policy, .keeps_list = true}) {}

  // The answer of supervisorring:`function`(counters, `argument`) on `by`.
  Term ask(const std::string& by, const std::string& function, const Term& argument) {
    return order(by, function, {atom("counters"), argument});
  }
  Term order(const std::string& by, const std::string& function, std::vector<Term> arguments) {
    const auto answer = std::make_shared<std::optional<Term>>();
    cluster.order(by, function, std::move(arguments),
                  [answer](ProcessContext&, const Term& got) { *answer = got; });
    cluster.run_until([&] { return answer->has_value(); }, seconds(20));
    return answer->value_or(atom("no_answer"));
  }
  Term add(const std::string& by, const std::string& id) {
    return ask(by, "start_child", SimCluster::spec_of(id));
  }
  // An id that belongs to this member.
  std::string id_of(const std::string& owner) {
    for (int i = 1;; ++i)
      if (const std::string id = "a" + std::to_string(i); cluster.owner(kN1, id) == owner)
        return id;
  }
  std::size_t copies(const std::string& id) {
    std::size_t count = 0;
    for (const std::string& name : cluster.running()) count += cluster.copies(name).count(id);
    return count;
  }
};

TEST_F(ListedChildren, AreKnownToASecondMemberWhenTheirStartIsAnswered) {
  for (const char* owner : {kN1, kN2}) {
    const std::string id = id_of(owner);
    ASSERT_TRUE(add(kN1, id).is_tagged("ok", 2));
    std::size_t known = 0;
    for (const char* name : {kN1, kN2, kN3})
      known += cluster.disk(name).knows(atom("counters"), atom(id)) == SimDisk::Knows::child;
    EXPECT_GE(known, 2u) << owner;
  }
}

TEST_F(ListedChildren, AreNoneThatCannotStart) {
  const std::string id = id_of(kN2);
  const Term spec = Term::map(
      {{atom("id"), atom(id)}, {atom("start"), tuple(atom("nobody"), atom("start_link"), Term())}});
  EXPECT_TRUE(ask(kN1, "start_child", spec).is_tagged("error", 2));
  cluster.advance(seconds(1));
  for (const char* name : {kN1, kN2, kN3})
    EXPECT_EQ(cluster.disk(name).knows(atom("counters"), atom(id)), SimDisk::Knows::nothing);
}

// A child came back after its deletion had been answered ok, where the member that was asked had
// not heard yet that it had been added.
TEST_F(ListedChildren, IsDeletedByAMemberThatHasNotHeardOfIt) {
  const std::string id = id_of(kN2);
  cluster.network().set_delay(kN2, kN3, seconds(1));
  ASSERT_TRUE(add(kN1, id).is_tagged("ok", 2));
  ASSERT_EQ(cluster.disk(kN3).knows(atom("counters"), atom(id)), SimDisk::Knows::nothing);
  EXPECT_EQ(ask(kN3, "terminate_child", atom(id)), atom("ok"));
  EXPECT_EQ(ask(kN3, "delete_child", atom(id)), atom("ok"));
  cluster.advance(seconds(15));
  EXPECT_EQ(copies(id), 0u);
  for (const char* name : {kN1, kN2, kN3})
    EXPECT_EQ(cluster.disk(name).knows(atom("counters"), atom(id)), SimDisk::Knows::deletion);
}

// The copy on its way was ended, and the old one handed over again; or the old one was ended, and
// the new one went on.
TEST_F(ListedChildren, IsDeletedWhileItMoves) {
  for (const char* other : {kN1, kN3}) cluster.network().set_delay(kN2, other, milliseconds(10));
  for (int pause = 0; pause < 150; pause += 5) {
    std::string id;
    for (int i = 0; id.empty() || copies(id) > 0 || cluster.owner(kN1, id) != kN2; ++i)
      id = "m" + std::to_string(pause) + "_" + std::to_string(i);
    ASSERT_TRUE(add(kN1, id).is_tagged("ok", 2));
    ASSERT_EQ(order(kN2, "drain", {}), atom("ok"));
    cluster.advance(milliseconds(pause));
    EXPECT_EQ(ask(kN1, "terminate_child", atom(id)), atom("ok")) << pause << " ms";
    EXPECT_EQ(ask(kN1, "delete_child", atom(id)), atom("ok")) << pause << " ms";
    cluster.advance(seconds(3));
    EXPECT_EQ(copies(id), 0u) << pause << " ms";
    ASSERT_EQ(order(kN2, "undrain", {}), atom("ok"));
    cluster.advance(seconds(1));
  }
}

// The owner's answer to delete_child was late, and so the list did not hear of it. The next request
// was answered not_found, and the child came back when the ring changed.
TEST_F(ListedChildren, IsDeletedByWhoAsksAgain) {
  const std::string id = id_of(kN2);
  ASSERT_TRUE(add(kN1, id).is_tagged("ok", 2));
  const Term owner = tuple(atom("counters"), atom(kN2));
  for (const char* step : {"terminate_child", "delete_child"})
    ASSERT_EQ(cluster.call(kN1, owner, tuple(atom(step), atom(id))), atom("ok"));
  EXPECT_EQ(ask(kN1, "delete_child", atom(id)), atom("ok"));
  cluster.crash(kN3);
  cluster.advance(seconds(15));
  EXPECT_EQ(copies(id), 0u);
}

// Two callers add a child. The first start fails, and took the second one's child off the list.
TEST_F(ListedChildren, StaysWhenTheStartBeforeHasFailed) {
  const std::string id = id_of(kN2);
  const Term fails = parse_term("{" + id + ", {gen_server, start_link, [{local, " + id +
                                "}, counter, 7, []]}, permanent, 2000, worker, [counter]}")
                         .value();
  for (const char* other : {kN1, kN3}) cluster.network().set_delay(kN2, other, milliseconds(20));
  std::vector<Term> answers;
  for (const Term& spec : {fails, SimCluster::spec_of(id)})
    cluster.order(kN2, "start_child", {atom("counters"), spec},
                  [&](ProcessContext&, const Term& answer) { answers.push_back(answer); });
  ASSERT_TRUE(cluster.run_until([&] { return answers.size() == 2; }, seconds(5)));
  EXPECT_EQ(
      std::ranges::count_if(answers, [](const Term& each) { return each.is_tagged("ok", 2); }), 1);
  cluster.advance(seconds(20));
  EXPECT_EQ(copies(id), 1u);
}

class ListedChildrenUnderKeepAll : public ListedChildren {
 protected:
  ListedChildrenUnderKeepAll() : ListedChildren(PartitionPolicy::keep_all) {}
};

// A child that was deleted on one side of a partition ran on for ever on the other side, after the
// network was whole again.
TEST_F(ListedChildrenUnderKeepAll, IsDeletedOnBothSidesOfAPartition) {
  const std::string id = id_of(kN1);
  ASSERT_TRUE(add(kN2, id).is_tagged("ok", 2));
  for (const char* name : {kN2, kN3}) cluster.network().cut(kN1, name);
  ASSERT_TRUE(cluster.run_until([&] { return copies(id) == 2; }, seconds(40)));
  EXPECT_EQ(ask(kN2, "terminate_child", atom(id)), atom("ok"));
  EXPECT_EQ(ask(kN2, "delete_child", atom(id)), atom("ok"));
  cluster.advance(seconds(10));
  EXPECT_EQ(copies(id), 1u);
  for (const char* name : {kN2, kN3}) cluster.network().heal(kN1, name);
  cluster.advance(seconds(30));
  EXPECT_EQ(copies(id), 0u);
}

TEST_F(ListedChildren, DeletesAChildOfTheSupervisorsOwnAtOnce) {
  const Instant before = cluster.network().time().now;
  EXPECT_EQ(ask(kN1, "terminate_child", atom("c1")), atom("ok"));
  EXPECT_EQ(ask(kN1, "delete_child", atom("c1")), atom("ok"));
  EXPECT_LT(cluster.network().time().now - before, milliseconds(100));
}

// With a full disk one caller was answered each half second, and none heard why.
TEST(ListOnDisk, AnswersAllAtOnceWhoHaveWaitedTooLong) {
  SimCluster cluster({.children = 1,
                      .partitions = PartitionPolicy::keep_all,
                      .keeps_list = true,
                      .list_sync = std::chrono::hours(1)});
  cluster.start("n1@h1");
  cluster.advance(seconds(3));
  int answered = 0;
  for (int i = 1; i <= 40; ++i)
    cluster.network().run("n1@h1", [&](ProcessContext& context) {
      context.erpc(context.node_name(), atom("supervisorring"), atom("start_child"),
                   {atom("counters"), SimCluster::spec_of("a" + std::to_string(i))}, seconds(60),
                   [&](ProcessContext&, const CallResult& answer) {
                     answered += answer.value == tuple(atom("error"), atom("not_replicated"));
                   });
    });
  cluster.advance(seconds(7));
  EXPECT_EQ(answered, 40);
  EXPECT_EQ(cluster.copies("n1@h1").size(), 1u);
}

}  // namespace
}  // namespace supervisorring
