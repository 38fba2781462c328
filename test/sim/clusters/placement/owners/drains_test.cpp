// Who is drained: agreed by what each member says of itself, and what then moves.
#include "sup_cluster.h"

#include "cluster/member/member_words.h"

namespace supervisorring {
namespace {

using Words = std::vector<MemberWord>;
using sup_test::kA, sup_test::kB, sup_test::kC;

const Term kYes = atom("true"), kNo = atom("false");

bool is_boolean(const Term& value) { return value == kYes || value == kNo; }

TEST(MemberWords, WhatAMemberSaysOfItselfCountsWhateverOthersSay) {
  MemberWords drains(kA, kNo);
  drains.heard(kB, {{kB, 3, kYes}});
  EXPECT_EQ(drains.of(kB), kYes);
  drains.heard(kC, {{kB, 9, kNo}});
  EXPECT_EQ(drains.of(kB), kYes);
  drains.heard(kB, {{kB, 4, kNo}});
  EXPECT_EQ(drains.of(kB), kNo);
}

TEST(MemberWords, WhatAThirdOneSaysCountsWhileAMemberHasNotBeenHeardAndOlderNewsNeverWins) {
  MemberWords drains(kA, kNo);
  drains.heard(kC, {{kB, 5, kYes}});
  EXPECT_EQ(drains.of(kB), kYes);
  drains.heard(kC, {{kB, 4, kNo}});
  EXPECT_EQ(drains.of(kB), kYes) << "late";
  drains.heard(kC, {{kB, 6, kNo}});
  EXPECT_EQ(drains.of(kB), kNo);
}

TEST(MemberWords, WhetherAnybodyIsDrainedIsKnownThroughoutAllNews) {
  MemberWords drains(kA, kNo);
  EXPECT_FALSE(drains.any());
  drains.heard(kC, {{kB, 1, kYes}, {kC, 1, kYes}});
  drains.heard(kC, {{kB, 2, kNo}, {kC, 1, kYes}});
  EXPECT_TRUE(drains.any());
  drains.heard(kC, {});
  EXPECT_FALSE(drains.any());
  drains.heard(kB, {{kB, 3, kYes}});
  drains.forget_if([](const Term& node) { return node == kB; });
  EXPECT_FALSE(drains.any());
  drains.set_own(kYes);
  EXPECT_TRUE(drains.any());
}

TEST(MemberWords, OfAMemberWhoseConnectionClosedThirdOnesMaySpeakAgain) {
  MemberWords drains(kA, kNo);
  drains.heard(kB, {{kB, 1, kYes}});
  drains.gone(kB);
  EXPECT_EQ(drains.of(kB), kYes);
  drains.heard(kC, {{kB, 2, kNo}});
  EXPECT_EQ(drains.of(kB), kNo);
}

TEST(MemberWords, AMemberThatStartsIsNotDrainedAndSaysSoToThoseWhoBelieveIt) {
  MemberWords drains(kB, kNo);
  EXPECT_TRUE(drains.words().empty());
  EXPECT_TRUE(drains.heard(kA, {{kB, 7, kYes}}));
  EXPECT_EQ(drains.own().value, kNo);
  EXPECT_EQ(drains.words(), (Words{{kB, 8, kNo}}));
  EXPECT_FALSE(drains.heard(kA, {{kB, 8, kNo}}));
  EXPECT_FALSE(drains.heard(kC, {{kB, 7, kYes}})) << "older than what it says itself";
  MemberWords other(kC, kNo);
  other.heard(kA, {{kB, 7, kYes}});
  other.heard(kA, drains.words());
  EXPECT_EQ(other.of(kB), kNo);
}

TEST(MemberWords, AMemberThatSaysNothingOfItselfIsNotDrained) {
  MemberWords drains(kA, kNo);
  drains.heard(kC, {{kB, 7, kYes}});
  drains.heard(kB, {});
  EXPECT_EQ(drains.of(kB), kNo);
}

TEST(MemberWords, WordsAreReadAsTheyWereWrittenAndNothingElseIs) {
  const Words words{{kB, 2, kYes}, {kC, 3, kNo}};
  EXPECT_EQ(*read_words(to_term(words), is_boolean, "drained"), words);
  for (const char* text : {"[{a, 0, true}]", "[{a, 1, yes}]", "[{a, 1, true} | b]", "x"}) {
    const auto read = read_words(parse_term(text).value(), is_boolean, "drained");
    ASSERT_FALSE(read) << text;
    EXPECT_NE(read.error().find("expected drained, got"), std::string::npos);
  }
}

TEST(MemberWords, NumbersEndBeforeTheyOverflow) {
  MemberWords drains(kA, kNo);
  EXPECT_TRUE(drains.heard(kB, {{kA, kMaxWordNumber, kYes}}));
  EXPECT_FALSE(drains.heard(kB, {{kA, kMaxWordNumber, kYes}}));
  EXPECT_TRUE(drains.set_own(kYes));
  EXPECT_EQ(drains.own().number, kMaxWordNumber);
}

TEST(MoveRate, SpreadsTheMovesOverTheSecond) {
  MoveRate rate;
  Instant now{std::chrono::hours(1)};
  EXPECT_TRUE(rate.take(now));
  rate.limit(20, now);
  int taken = 0;
  for (int ms = 0; ms < 5'000; ms += 50) {
    int at_once = 0;
    while (rate.take(now)) ++at_once;
    EXPECT_LE(at_once, 2);
    taken += at_once;
    now += std::chrono::milliseconds(50);
  }
  EXPECT_GE(taken, 98);
  EXPECT_LE(taken, 101);
  rate.limit(1, now);
  EXPECT_TRUE(rate.take(now));
  EXPECT_FALSE(rate.take(now + std::chrono::milliseconds(999)));
  EXPECT_TRUE(rate.take(now + std::chrono::milliseconds(1000)));
}

class SupDrain : public SupCluster {
 protected:
  Term drain(const std::string& name, std::optional<std::int64_t> rate = {}) {
    Term answer;
    net.run(name, [&](ProcessContext& context) {
      answer = members.at(name)->supervision->state()->draining.drain(context, rate);
    });
    drive();
    return answer;
  }
  void undrain(const std::string& name) {
    net.run(name, [&](ProcessContext& context) {
      members.at(name)->supervision->state()->draining.undrain(context);
    });
    drive();
  }
  SupervisionState& state(const std::string& name) {
    return *members.at(name)->supervision->state();
  }
  std::string owner_by(const std::string& asked, const Term& id) {
    const auto owner = state(asked).resolver.owner_of(*state(asked).find(atom("Elixir.S")), id);
    return owner.node ? std::string(owner.node->atom_name()) : "none";
  }
  void start(const std::vector<ChildSpec>& specs, const std::vector<std::string>& names = kThree) {
    for (const auto& n : names) add_with(n, specs);
    ring(names);
    ASSERT_TRUE(eventually([&] { return each_once_where_it_belongs(specs, names); }));
  }
  void count_all(int children) {
    for (int i = 0; i < children; ++i) {
      const std::string id = "c" + std::to_string(i);
      EXPECT_TRUE(call("a@h", tuple(atom(id), atom(owner_by("a@h", T(id)))), atom("increment")).ok)
          << id;
    }
  }
  void expect_counts(int children) {
    for (int i = 0; i < children; ++i) {
      const std::string id = "c" + std::to_string(i);
      const CallResult answer =
          call("a@h", tuple(atom(id), atom(owner_by("a@h", T(id)))), atom("get"));
      EXPECT_TRUE(answer.ok && answer.value == integer(1))
          << id << " on " << owner_by("a@h", T(id)) << ": " << to_text(answer.value);
    }
  }
};

TEST_F(SupDrain, ADrainedMemberHandsEverythingOverWithItsStateAndStaysUp) {
  const auto specs = counters(60);
  start(specs);
  count_all(60);
  EXPECT_EQ(drain("c@h"), atom("ok"));
  EXPECT_TRUE(eventually([&] { return running({"c@h"}) == 0 && running(kTwo) == 60; }));
  expect_counts(60);
  for (const auto& asked : kThree)
    for (const ChildSpec& child : specs) EXPECT_NE(owner_by(asked, child.id), "c@h");
  EXPECT_TRUE(net.logged("a@h", "c@h is drained: it owns no children"));
  EXPECT_TRUE(members.at("a@h")->view.is_up(kC));
}

TEST_F(SupDrain, ChildrenOfTheOthersDoNotMove) {
  const auto specs = counters(60);
  start(specs);
  std::map<std::string, Term> pids;
  for (const auto& n : kTwo)
    for (const ChildSpec& child : specs)
      if (const auto view = local(n)->find(child.id)) pids[to_text(child.id)] = view->pid;
  drain("c@h");
  EXPECT_TRUE(eventually([&] { return running({"c@h"}) == 0 && running(kTwo) == 60; }));
  for (const auto& n : kTwo)
    for (const ChildSpec& child : specs)
      if (const auto view = local(n)->find(child.id); view && pids.contains(to_text(child.id))) {
        EXPECT_EQ(view->pid, pids.at(to_text(child.id)));
      }
}

TEST_F(SupDrain, AtMostSoManyMoveASecond) {
  const auto specs = counters(90);
  start(specs, kTwo);
  const std::size_t there = running({"b@h"});
  ASSERT_GT(there, 25u);
  drain("b@h", 10);
  wait(std::chrono::seconds(1));
  EXPECT_GE(there - running({"b@h"}), 8u);
  EXPECT_LE(there - running({"b@h"}), 12u);
  EXPECT_EQ(running(kTwo), 90u);
  wait(std::chrono::seconds(1));
  EXPECT_LE(there - running({"b@h"}), 22u);
  EXPECT_EQ(drain("b@h"), atom("ok"));  // no limit from here on
  EXPECT_TRUE(eventually([&] { return running({"b@h"}) == 0 && running({"a@h"}) == 90; },
                         std::chrono::seconds(1)));
}

TEST_F(SupDrain, UndrainBringsTheChildrenHomeWithTheirState) {
  const auto specs = counters(40);
  start(specs);
  count_all(40);
  drain("b@h");
  ASSERT_TRUE(eventually([&] { return running({"b@h"}) == 0; }));
  undrain("b@h");
  EXPECT_TRUE(eventually([&] { return each_once_where_it_belongs(specs, kThree); }));
  EXPECT_GT(running({"b@h"}), 0u);
  expect_counts(40);
}

TEST_F(SupDrain, AMemberThatJoinsHearsWhoIsDrained) {
  const auto specs = counters(60);
  start(specs, kTwo);
  drain("b@h");
  ASSERT_TRUE(eventually([&] { return running({"b@h"}) == 0; }));
  add_with("c@h", specs);
  ring(kThree);
  EXPECT_TRUE(eventually([&] {
    return running({"a@h", "c@h"}) == 60 && running({"c@h"}) > 0 && running({"b@h"}) == 0;
  }));
  for (const ChildSpec& child : specs)
    EXPECT_EQ(owner_by("c@h", child.id), owner_by("a@h", child.id));
}

TEST_F(SupDrain, AMemberThatStartsAgainIsNotDrained) {
  const auto specs = counters(40);
  start(specs);
  drain("b@h");
  ASSERT_TRUE(eventually([&] { return running({"b@h"}) == 0; }));
  net.crash("b@h");
  for (const auto& n : {"a@h", "c@h"}) set_ring(n, {"a@h", "c@h"});
  drive();
  add_with("b@h", specs);
  ring(kThree);
  EXPECT_TRUE(eventually([&] { return each_once_where_it_belongs(specs, kThree); }));
  EXPECT_FALSE(state("a@h").draining.in_effect(kB));
}

TEST_F(SupDrain, TheOthersOfADrainedMemberDownItOwnsThemAsIfItWereNotDrained) {
  const auto specs = counters(20);
  start(specs, kTwo);
  drain("b@h");
  ASSERT_TRUE(eventually([&] { return running({"b@h"}) == 0; }));
  net.crash("a@h");
  ring({"b@h"});
  EXPECT_TRUE(eventually([&] { return running({"b@h"}) == 20; }));
}

TEST_F(SupDrain, TheLastThatOwnsChildrenIsRefused) {
  start(counters(4), kTwo);
  EXPECT_EQ(drain("b@h"), atom("ok"));
  EXPECT_EQ(drain("a@h"), T("{error,no_other_member}"));
  EXPECT_EQ(running({"a@h"}), 4u);
}

// It was drained, and its children ran nowhere.
TEST_F(SupDrain, TheLastThatRunsASupervisorIsRefused) {
  start(counters(4), {"a@h"});
  add("b@h");
  ring(kTwo);
  EXPECT_EQ(drain("a@h"), T("{error,{only_owner,['Elixir.S']}}"));
  EXPECT_EQ(running({"a@h"}), 4u);
}

TEST_F(SupDrain, IsRefusedBesideALegacyMember) {
  const auto specs = counters(10);
  start(specs, kTwo);
  add_plain("l@h");
  for (const auto& n : kTwo) set_ring(n, {"a@h", "b@h", "l@h"});
  drive();
  wait(std::chrono::milliseconds(100));
  EXPECT_EQ(drain("b@h"), T("{error,{legacy_members,['l@h']}}"));
  EXPECT_FALSE(state("a@h").draining.in_effect(kB));
}

TEST_F(SupDrain, EndsForGoodWhenALegacyMemberComesUp) {
  const auto specs = counters(40);
  start(specs, kTwo);
  drain("b@h");
  ASSERT_TRUE(eventually([&] { return running({"b@h"}) == 0; }));
  add_plain("l@h");
  for (const auto& n : kTwo) set_ring(n, {"a@h", "b@h", "l@h"});
  drive();
  wait(std::chrono::seconds(1));
  for (const auto& n : kTwo) EXPECT_FALSE(state(n).draining.in_effect(kB)) << n;
  EXPECT_TRUE(net.logged("b@h", "not drained any more: l@h places children by all members"));
  EXPECT_TRUE(eventually([&] { return running({"b@h"}) > 0; }));
  net.crash("l@h");
  ring(kTwo);
  wait(std::chrono::seconds(2));
  EXPECT_FALSE(state("a@h").draining.in_effect(kB));
  EXPECT_TRUE(each_once_where_it_belongs(specs, kTwo));
}

TEST_F(SupDrain, AnUnreachableMomentDoesNotEndIt) {
  const auto specs = counters(40);
  start(specs);
  drain("b@h");
  ASSERT_TRUE(eventually([&] { return running({"b@h"}) == 0; }));
  net.close_connections("a@h", "b@h");
  wait(std::chrono::seconds(3));
  EXPECT_TRUE(state("a@h").draining.in_effect(kB) && state("b@h").draining.in_effect(kB));
  EXPECT_EQ(running({"b@h"}), 0u);
}

TEST_F(SupDrain, ExplainNamesItAndAMalformedOptionIsRefused) {
  start(counters(10), kTwo);
  EXPECT_EQ(erpc("a@h", "b@h", "supervisorring", "drain", {T("[{rate, 5}]")}).value, atom("ok"));
  ASSERT_TRUE(eventually([&] { return running({"b@h"}) == 0; }));
  const CallResult explained =
      erpc("b@h", "a@h", "supervisorring", "explain", {atom("Elixir.S"), atom("c0")});
  ASSERT_TRUE(explained.ok && explained.value.is_map());
  EXPECT_EQ(*explained.value.find("excluded"), T("[{'b@h', drained}]"));
  net.run("b@h", [&](ProcessContext& context) {
    const Term status = status_term(context, *members.at("b@h")->supervision->state());
    EXPECT_EQ(*status.find("drained"), T("['b@h']"));
    EXPECT_EQ(*status.find("drain"), T("#{self => true, rate => 5, note => <<>>}"));
  });
  for (const char* options : {"[{rate, 0}]", "[{rate, x}]", "[rate]", "x", "[{rate, 1} | y]",
                              "[{rate, 1}, {rate, 2}]", "[{rate, 99999999999}]"})
    EXPECT_FALSE(erpc("a@h", "b@h", "supervisorring", "drain", {T(options)}).ok) << options;
  EXPECT_EQ(erpc("a@h", "b@h", "supervisorring", "undrain", {}).value, atom("ok"));
  EXPECT_TRUE(eventually([&] { return running({"b@h"}) > 0; }));
}

TEST_F(SupDrain, AMemberThatLeavesWhileItIsDrainedSlowlyLeavesAtOnce) {
  const auto specs = counters(60);
  start(specs, kTwo);
  count_all(60);
  drain("b@h", 1);
  wait(std::chrono::seconds(1));
  ASSERT_GT(running({"b@h"}), 10u);
  bool left = false;
  set_ring("b@h", {"a@h"}, true, true);
  net.run("b@h", [&](ProcessContext& context) {
    members.at("b@h")->supervision->prepare_leave(context, [&](ProcessContext&) { left = true; });
  });
  EXPECT_TRUE(eventually([&] { return left; }, std::chrono::seconds(2)));
  EXPECT_EQ(running({"b@h"}), 0u);
  expect_counts(60);
}

// While the only member that was not drained left, nobody owned the children: they ended with it,
// and so did their state.
TEST_F(SupDrain, WhenAllOthersLeaveADrainedMemberTakesTheirChildrenWithTheirState) {
  const auto specs = counters(20);
  start(specs, kTwo);
  count_all(20);
  drain("b@h");
  ASSERT_TRUE(eventually([&] { return running({"b@h"}) == 0; }));
  bool left = false;
  set_ring("a@h", {"b@h"}, true, true);
  net.run("a@h", [&](ProcessContext& context) {
    members.at("a@h")->supervision->prepare_leave(context, [&](ProcessContext&) { left = true; });
  });
  EXPECT_TRUE(eventually([&] { return left; }, std::chrono::seconds(2)));
  EXPECT_EQ(running({"b@h"}), 20u);
  net.crash("a@h");
  ring({"b@h"});
  drive();
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(call("b@h", tuple(atom("c" + std::to_string(i)), atom("b@h")), atom("get")).value,
              integer(1))
        << i;
}

}  // namespace
}  // namespace supervisorring
