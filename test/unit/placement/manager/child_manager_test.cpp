// Which children run where: starts, ring changes, handlers. Moves: sup_child_moves_test.cpp;
// differing views: sup_child_views_test.cpp.
#include "sup_child_cluster.h"

namespace supervisorring {
namespace {

using sup_test::T;
using InferredHolders = sup_test::ChildManagerCluster;
using PlacedChildren = sup_test::ClusterInBothModes;
INSTANTIATE_TEST_SUITE_P(Holders, PlacedChildren, testing::Bool(), PlacedChildren::mode);

TEST_P(PlacedChildren, AMemberAloneStartsAllChildren) {
  start(12, {"a"});
  expect_each_once_where_it_belongs({"a"});
}

TEST_P(PlacedChildren, NoChildIsStartedBeforeTheRingIsSettled) {
  with_children(12);
  add("a");
  ring({"a"}, false);
  EXPECT_EQ(at("a").sup->size(), 0u);
  ring({"a"});
  EXPECT_EQ(at("a").sup->active(), 12u);
}

TEST_P(PlacedChildren, ThreeMembersStartEachChildOnceOnItsOwner) {
  start(200, {"a", "b", "c"});
  expect_each_once_where_it_belongs({"a", "b", "c"});
  EXPECT_EQ(fresh_starts(), 200);
}

TEST_P(PlacedChildren,
       ChildrenOfADeadMemberAreStartedByTheirNewOwnersAtOnceAndOthersAreNotTouched) {
  start(1000, {"a", "b", "c"});
  set_states();
  const int lost_children = static_cast<int>(at("c").state.size());
  kill("c");
  down("c", {"a", "b"});
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 1000 - lost_children);
  EXPECT_EQ(fresh_starts(), 1000 + lost_children);
}

// Its start function has found the `global` name of the instance on the frozen member.
TEST_P(PlacedChildren, AChildThatIgnoresAfterAFailoverIsTriedAgain) {
  start(20, {"a", "b"});
  at("a").ignores_starts = true;
  kill("b");
  down("b", {"a"});
  EXPECT_FALSE(at("a").manager->starts().failing_starts().empty());

  at("a").ignores_starts = false;
  wait(std::chrono::seconds(5));
  expect_each_once_where_it_belongs({"a"});
}

TEST_P(PlacedChildren, AChildThatIgnoresAtItsFirstStartStaysDown) {
  with_children(3);
  add("a").ignores_starts = true;
  ring({"a"});
  EXPECT_TRUE(at("a").manager->starts().failing_starts().empty());
}

// It may have been deleted there meanwhile, and may come again.
TEST_P(PlacedChildren, TheMembersListIsAskedForAChildWhenItStarts) {
  with_children(3);
  for (ChildSpec& spec : specs) spec.in_list = true;
  std::map<Term, SharedSpec, Precedes> list;
  for (const ChildSpec& spec : specs) list.emplace(spec.id, spec);
  const auto deleted = list.extract(atom("c0"));
  add("a").manager->names().set_list([&](const Term& id) {
    const auto there = list.find(id);
    return there == list.end() ? SharedSpec() : there->second;
  });
  ring({"a"});
  EXPECT_EQ(at("a").sup->active(), 2u);
  list.emplace(deleted.key(), deleted.mapped());
  EXPECT_TRUE(at("a").manager->change_children({{deleted.key(), deleted.mapped()}}, now));
  drive();
  EXPECT_EQ(at("a").sup->active(), 3u);
}

TEST_P(PlacedChildren, ATerminatedChildStaysDownUntilTheRingChanges) {
  start(5, {"a"});
  call(at("a"), T("{terminate_child, c0}"), [](const Term&) {});
  drive();
  at("a").manager->set_children(specs, now);
  wait(std::chrono::seconds(5));
  EXPECT_EQ(at("a").sup->active(), 4u);
  sees("a", {"a", "x"});
  drive();
  sees("a", {"a"});
  drive();
  EXPECT_EQ(at("a").sup->active(), 5u);
}

// The ring changed between terminate_child and delete_child: the child started again, and could not
// be deleted.
TEST_P(PlacedChildren, AChildThatWasJustTerminatedIsNotStartedAtOnceWhenTheRingChanges) {
  start(10, {"a"});
  for (const ChildSpec& spec : specs) {
    at("a").manager->end_requested(spec.id, now);
    call(at("a"), tuple(atom("terminate_child"), spec.id), [](const Term&) {});
  }
  drive();
  add("b");
  ring({"a", "b"});
  wait(std::chrono::seconds(1));
  EXPECT_EQ(at("a").sup->active() + at("b").sup->active(), 0u);
  wait(std::chrono::seconds(5));
  expect_each_once_where_it_belongs({"a", "b"});
}

TEST_P(PlacedChildren, AFailedStartIsTriedAgainWithBackOff) {
  with_children(3);
  add("a").fail_starts = true;
  ring({"a"});
  wait(std::chrono::seconds(2));
  EXPECT_EQ(at("a").manager->report().pending(10).size(), 3u);
  at("a").fail_starts = false;
  wait(std::chrono::seconds(10));
  EXPECT_EQ(at("a").sup->active(), 3u);
}

// Eight attempts within seconds made the next one wait for 25 s.
TEST(Retries, EarlyAttemptsDoNotLengthenThePauseBeyondTheFailure) {
  ChildEffects effects{atom("sup")};
  Retries retries(effects);
  const Instant began{std::chrono::seconds(100)};
  for (int i = 0; i < 10; ++i)
    retries.later({atom("early"), "no"}, began + i * std::chrono::milliseconds(100));
  EXPECT_EQ(retries.find(atom("early"))->pause, std::chrono::milliseconds(1100));

  Instant now = began;
  for (int i = 0; i < 5; ++i, now = retries.find(atom("due"))->at)
    retries.later({atom("due"), "no"}, now);
  EXPECT_EQ(retries.find(atom("due"))->pause, 16 * kFirstRetry);
}

TEST(Retries, AChildThatOnlyWaitsCountsAsFailingWhenThatLasts) {
  ChildEffects effects{atom("sup")};
  Retries retries(effects);
  const Instant began{std::chrono::seconds(100)};
  retries.later({atom("waits"), "the target is not ready", Failure::Tell::late}, began);
  EXPECT_EQ(retries.failing(began + kFirstRetry), 0u);

  retries.later({atom("crashed"), "start failed", Failure::Tell::now}, began + kFirstRetry);
  EXPECT_EQ(retries.failing(began + kFirstRetry), 1u);
  EXPECT_EQ(retries.failing(began + kQuietRetries), 2u);
}

TEST_P(PlacedChildren, ChildrenThatAHandlerNoLongerNamesGoOnRunningWhileTheRingStaysAsItIs) {
  start(10, {"a"});
  at("a").manager->set_children({}, now);
  drive();
  EXPECT_EQ(at("a").sup->active(), 10u);
}

// As the original's sync_children does at a change of the ring.
TEST_P(PlacedChildren, AChildThatNoHandlerNamesIsStoppedAtTheNextRingChangeOnly) {
  start(10, {"a", "b"});
  at("a").manager->all_are_named(now);
  specs.resize(8);
  for (const char* name : {"a", "b"})
    at(name).manager->set_children(specs, now), at(name).manager->all_are_named(now);
  wait(std::chrono::seconds(20));
  EXPECT_EQ(at("a").sup->active() + at("b").sup->active(), 10u);
  down("b", {"a"});
  at("a").manager->set_children(specs, now);
  at("a").manager->all_are_named(now);
  wait(std::chrono::seconds(1));
  at("a").manager->set_children(specs, now);
  at("a").manager->all_are_named(now);
  wait(std::chrono::seconds(1));
  EXPECT_EQ(at("a").sup->size(), 8u);
  expect_each_once_where_it_belongs({"a"});
}

TEST_P(PlacedChildren, WhatHandlersThatDidNotAnswerLeaveOutGoesOnRunning) {
  start(10, {"a", "b"});
  for (const char* name : {"a", "b"}) at(name).manager->set_children({}, now);
  wait(std::chrono::seconds(10));
  const std::size_t of_a = at("a").sup->active();
  down("b", {"a"});
  at("a").manager->set_children({}, now);
  wait(std::chrono::seconds(10));
  EXPECT_EQ(at("a").sup->active(), of_a);
}

// start_child tells the handler when the child runs: a ring that changes in between must not end
// it.
TEST_P(PlacedChildren, AChildThatHasJustStartedIsGivenTimeToBeNamed) {
  start(1, {"a"});
  call(at("a"), T("{start_child, {extra,{m,f,[]},permanent,5000,worker,[m]}}"), [](const Term&) {});
  drive();
  sees("a", {"a"});
  at("a").manager->all_are_named(now);
  wait(std::chrono::seconds(4));
  at("a").manager->all_are_named(now);
  drive();
  EXPECT_EQ(at("a").sup->active(), 2u);
  wait(std::chrono::seconds(1));
  at("a").manager->all_are_named(now);
  drive();
  EXPECT_EQ(at("a").sup->active(), 1u);
  EXPECT_EQ(at("a").reports.back(),
            "child extra of 'Elixir.S' is named by no handler any more: stopped");
}

// Handlers are told of a deletion after it: a list that was asked for meanwhile started the child
// again.
TEST_P(PlacedChildren, AChildThatWasJustDeletedIsNotStartedFromAListThatStillNamesIt) {
  start(3, {"a"});
  const auto forget = [this] {
    at("a").manager->end_requested(specs[0].id, now);
    call(at("a"), T("{terminate_child, c0}"), [](const Term&) {});
    drive();
    call(at("a"), T("{delete_child, c0}"), [](const Term&) {});
    at("a").manager->names().deleted(specs[0].id, now);
    drive();
  };
  const auto sync = [this](std::vector<std::string> up) {
    ring(std::move(up));
    at("a").manager->set_children(specs, now);
    at("a").manager->all_are_named(now);
    drive();
  };
  forget();
  // It knows no more that there has been one
  at("a").manager->set_children({specs[1], specs[2]}, now);
  sync({"a"});
  EXPECT_EQ(at("a").sup->active(), 2u);
  // Started by somebody, it is as any other.
  call(at("a"), T("{start_child, {c0,{m,f,[]},permanent,5000,worker,[m]}}"), [](const Term&) {});
  drive();
  sync({"a"});
  EXPECT_EQ(at("a").sup->active(), 3u);
  // A handler that goes on naming it means it.
  forget();
  wait(std::chrono::seconds(4));
  sync({"a"});
  EXPECT_EQ(at("a").sup->active(), 2u);
  wait(std::chrono::seconds(1));
  sync({"a"});
  EXPECT_EQ(at("a").sup->active(), 3u);
}

// Its end was remembered as asked for, so that it was started at the next ring change only.
TEST_P(PlacedChildren, AChildThatIsNamedAgainWhileItStopsIsStartedAgain) {
  start(2, {"a"});
  const auto all = std::exchange(specs, {specs[0]});
  at("a").manager->set_children(specs, now);
  sees("a", {"a"});
  at("a").manager->all_are_named(now);
  wait(std::chrono::seconds(6));
  at("a").manager->all_are_named(now);
  at("a").manager->set_children(all, now);
  wait(std::chrono::seconds(1));
  EXPECT_EQ(at("a").sup->active(), 2u);
  EXPECT_EQ(at("a").fresh_starts, 3);
}

TEST_P(PlacedChildren, AnIdWithoutAnOwnerIsReportedAndNotStarted) {
  with_children(1);
  std::string big = "#{";
  for (int i = 0; i < 33; ++i) big += (i ? "," : "") + std::to_string(i) + " => x";
  specs.push_back(std::get<ChildSpec>(check_child_spec(
      tuple(T(big + "}"), T("{m,f,[]}"), atom("permanent"), integer(1), atom("worker"), T("[m]")),
      AutoShutdown::never)));
  add("a");
  ring({"a"});
  EXPECT_EQ(at("a").sup->active(), 1u);
  EXPECT_EQ(at("a").reports.size(), 1u);
}

TEST_P(PlacedChildren, AfterTheLocalSupervisorRestartedItsChildrenAreStartedAgainWithoutAsking) {
  start(30, {"a", "b"});
  Member& a = at("a");
  const auto mine = a.sup->active();
  a.manager->attach(nullptr, now);
  a.sup = std::make_unique<Supervisor>(atom("Elixir.S"), SupervisorFlags{100, 5});
  lost = [](const Message&) { return true; };
  a.manager->attach(a.sup.get(), now);
  drive();
  EXPECT_EQ(a.sup->active(), mine);
}

TEST_F(InferredHolders, AChildThatItsOldOwnerStartsHereIsNotAskedForAnyMore) {
  start(20, {"a", "b"});
  lost = [](const Message&) { return true; };  // `a` has left, and its BEAM runs on
  sees("b", {"b"});
  const std::size_t asked_for = at("b").manager->report().status().asked_for;
  ASSERT_GT(asked_for, 0u);
  for (const auto& spec : specs)
    if (!at("b").sup->find(spec.id))
      call(at("b"), tuple(atom("start_child"), to_wire(spec)), [](const Term&) {});
  drive();
  wait(std::chrono::milliseconds(100));
  EXPECT_EQ(at("b").manager->report().status().asked_for, 0u);
  EXPECT_EQ(at("b").reports, std::vector<std::string>());
}

TEST_F(InferredHolders, AnUnansweredQuestionDoesNotKeepAChildDownForEver) {
  with_children(10);
  add("a"), add("b");
  lost = [](const Message&) { return true; };
  ring({"a", "b"});
  EXPECT_EQ(at("a").sup->active(), 0u);
  wait(std::chrono::seconds(10));
  EXPECT_EQ(at("a").sup->active() + at("b").sup->active(), 10u);
}

// Its end was asked for at the next look at the list, up to ten seconds later.
TEST_P(PlacedChildren, WhatStartsInAMinorityEndsAtOnce) {
  start(1, {"a"});
  Member& a = at("a");
  a.calls[100] = [](const Term&) {};
  a.sup->call(100, T("{start_child, {x, {m, f, []}, permanent, 5000, worker, [m]}}"), now);
  StartToken token = 0;
  for (const SupEffect& effect : a.sup->take_effects())
    if (const auto* const begun = std::get_if<SupStart>(&effect)) token = begun->token;
  sees("a", {"a"}, false, false);
  a.manager->stand_down(true, now);
  wait(std::chrono::seconds(1));
  ASSERT_EQ(a.sup->active(), 0u);
  EXPECT_TRUE(a.manager->next_timeout()) << "nobody else wakes the manager when it has started";
  a.sup->started(token, new_pid(a), now);
  wait(std::chrono::seconds(1));
  EXPECT_EQ(a.sup->active(), 0u);
}

}  // namespace
}  // namespace supervisorring
