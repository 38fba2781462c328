// Children on their way from one member to another.
#include "sup_child_cluster.h"

namespace supervisorring {
namespace {

using test::T;
using InferredHolders = sup_test::ChildManagerCluster;
using MovedChildren = sup_test::ClusterInBothModes;
INSTANTIATE_TEST_SUITE_P(Holders, MovedChildren, testing::Bool(), MovedChildren::mode);

TEST_P(MovedChildren, WhatMovesToAJoiningMemberKeepsItsState) {
  start(300, {"a", "b"});
  set_states();
  add("c");
  ring({"a", "b", "c"});
  expect_each_once_where_it_belongs({"a", "b", "c"});
  EXPECT_EQ(states_of_7(), 300);
  EXPECT_EQ(fresh_starts(), 300);
  for (auto& [name, m] : members) EXPECT_TRUE(m.paused.empty());
}

TEST_P(MovedChildren, AJoiningMemberThatHearsOfTheRingFirstWaitsForTheChildrenThatOthersRun) {
  start(100, {"a"});
  set_states();
  Member& b = add("b");
  b.manager->peer_is(atom("a"), PeerKind::runs_it, now);
  sees("b", {"a", "b"});
  drive();
  EXPECT_EQ(b.sup->size(), 0u);
  wait(std::chrono::seconds(1));
  ring({"a", "b"});
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 100);
}

TEST_P(MovedChildren, APinnedChildStaysWithItsMemberAndIsElsewhereWhileThatIsGone) {
  with_children(30);
  for (ChildSpec& spec : specs) spec.node = atom("b");
  for (const char* name : {"a", "b", "c"}) add(name);
  ring({"a", "b", "c"});
  EXPECT_EQ(at("b").sup->active(), 30u);
  set_states();
  kill("b");
  down("b", {"a", "c"});
  EXPECT_GT(at("a").sup->active(), 5u) << "one of the others has nearly all";
  EXPECT_GT(at("c").sup->active(), 5u) << "one of the others has nearly all";
  EXPECT_EQ(at("a").sup->active() + at("c").sup->active(), 30u);
  add("b");
  ring({"a", "b", "c"});
  EXPECT_EQ(at("b").sup->active(), 30u);
}

TEST_P(MovedChildren, AChildThatWaitsForItsNodeRunsThereOrNowhere) {
  with_children(20);
  for (ChildSpec& spec : specs) spec.node = atom("b"), spec.node_down = NodeDown::wait;
  for (const char* name : {"a", "b", "c"}) add(name);
  ring({"a", "b", "c"});
  EXPECT_EQ(at("b").sup->active(), 20u);
  kill("b");
  down("b", {"a", "c"});
  wait(std::chrono::seconds(10));
  EXPECT_EQ(at("a").sup->size() + at("c").sup->size(), 0u);
  EXPECT_EQ(at("a").manager->children().waiting().size(), 20u);
  EXPECT_EQ(at("a").manager->children().waiting()[0], T("{c0, undefined, worker, [m]}"));
  EXPECT_EQ(at("a").manager->routes().owner_of(atom("c0")).error(), "it waits for b");
  add("b");
  ring({"a", "b", "c"});
  EXPECT_EQ(at("b").sup->active(), 20u);
  EXPECT_TRUE(at("a").manager->children().waiting().empty());
}

TEST_F(InferredHolders, AMemberThatLeavesEndsTheChildrenThatWaitForIt) {
  with_children(20);
  for (std::size_t i = 0; i < 10; ++i)
    specs[i].node = atom("b"), specs[i].node_down = NodeDown::wait;
  for (const char* name : {"a", "b"}) add(name);
  ring({"a", "b"});
  set_states();
  at("a").manager->peer_is_leaving(atom("b"), now);
  sees("b", {"a"}, true);
  drive();
  EXPECT_TRUE(at("b").manager->drained());
  EXPECT_EQ(at("a").sup->active(), 10u);
  EXPECT_EQ(states_of_7(), 10) << "the others moved";
}

TEST_F(InferredHolders, AMemberThatLeavesHandsEverythingOverWithItsState) {
  start(100, {"a", "b", "c"});
  set_states();
  for (const char* n : {"a", "b"}) at(n).manager->peer_is_leaving(atom("c"), now);
  sees("c", {"a", "b"}, true);
  EXPECT_FALSE(at("c").manager->drained());
  drive();
  EXPECT_TRUE(at("c").manager->drained());
  kill("c");
  down("c", {"a", "b"});
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 100);
  EXPECT_EQ(fresh_starts(), 100);
}

// Children that a drained member still had were started without their state when the member died
// that was to take them.
TEST_P(MovedChildren, ADrainedMemberKeepsTheStateOfItsChildrenWhenTheirNewOwnerDies) {
  start(90, {"a", "b", "c"});
  set_states();
  const auto at_c = static_cast<int>(at("c").sup->active());
  at("c").fail_starts = true;
  drained = "a";
  ring({"a", "b", "c"});
  wait(std::chrono::seconds(10));
  ASSERT_GT(at("a").sup->active(), 0u);
  kill("c");
  down("c", {"a", "b"});
  wait(std::chrono::seconds(10));
  EXPECT_EQ(at("a").sup->active(), 0u);
  EXPECT_EQ(at("b").sup->active(), 90u);
  EXPECT_EQ(fresh_starts(), 90 + at_c);
}

TEST_P(MovedChildren, ATargetThatDoesNotRunTheSupervisorYetIsTriedAgainWhileTheOldCopyRuns) {
  start(50, {"a"});
  set_states();
  Member& b = add("b");
  b.manager->attach(nullptr, now);
  kinds["b"] = PeerKind::lacks_it;
  ring({"a", "b"});
  EXPECT_EQ(at("a").sup->active(), 50u);
  b.manager->attach(b.sup.get(), now);
  at("a").manager->peer_is(atom("b"), PeerKind::runs_it, now);
  drive();
  wait(std::chrono::seconds(5));
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 50);
}

TEST_P(MovedChildren, ATargetWhoseStartsFailLeavesTheOldCopiesRunningUntilItCan) {
  start(50, {"a"});
  set_states();
  add("b").fail_starts = true;
  ring({"a", "b"});
  EXPECT_EQ(at("a").sup->active(), 50u);
  EXPECT_GT(at("a").manager->report().pending(100).size(), 0u);
  wait(std::chrono::seconds(3));
  EXPECT_EQ(states_of_7(), 50);
  at("b").fail_starts = false;
  wait(std::chrono::seconds(60));
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 50);
  EXPECT_EQ(at("a").manager->report().pending(100).size(), 0u);
}

TEST_P(MovedChildren, AMigrateThatRaisesOnTheTargetLosesNothing) {
  start(20, {"a"});
  set_states();
  add("b").fail_migrate = true;
  ring({"a", "b"});
  EXPECT_EQ(states_of_7(), 20);
  EXPECT_TRUE(at("a").paused.empty());
  at("b").fail_migrate = false;
  wait(std::chrono::seconds(60));
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 20);
}

TEST_P(MovedChildren, AnOldCopyThatCannotBePausedGoesOn) {
  with_children(20);
  add("a").no_pause = true;
  ring({"a"});
  set_states();
  add("b");
  ring({"a", "b"});
  EXPECT_EQ(at("a").sup->active(), 20u);
  EXPECT_TRUE(at("b").candidates.empty());
  at("a").no_pause = false;
  wait(std::chrono::seconds(60));
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 20);
}

TEST_P(MovedChildren, ASourceThatDiesAtAnyStepLeavesTheChildRunningOnItsTarget) {
  for (const auto step :
       {&is_step<handoff::Offer>, &is_step<handoff::Commit>, &is_step<handoff::Open>}) {
    members.clear(), messages.clear();
    with_children(20);
    add("a");
    ring({"a"});
    add("b");
    lost = step;
    ring({"a", "b"});
    kill("a");
    lost = nothing;
    down("a", {"b"});
    expect_each_once_where_it_belongs({"b"});
    EXPECT_TRUE(at("b").candidates.empty());
  }
}

TEST_P(MovedChildren, ATargetThatDiesAtAnyStepLeavesTheChildRunningOnItsSourceWithItsState) {
  for (const auto step : {&is_step<handoff::Started>, &is_step<handoff::Taken>}) {
    members.clear(), messages.clear();
    with_children(20);
    add("a");
    ring({"a"});
    set_states();
    add("b");
    lost = step;
    ring({"a", "b"});
    kill("b");
    lost = nothing;
    down("b", {"a"});
    expect_each_once_where_it_belongs({"a"});
    EXPECT_EQ(states_of_7(), 20);
    EXPECT_TRUE(at("a").paused.empty());
  }
}

TEST_P(MovedChildren, AMoveWhoseAnswerIsLostIsGivenUpAndTriedAgain) {
  start(20, {"a"});
  set_states();
  add("b");
  int dropped = 0;
  lost = [&](const Message& m) { return is_step<handoff::Started>(m) && dropped++ < 5; };
  ring({"a", "b"});
  wait(std::chrono::seconds(100));
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 20);
}

TEST_P(MovedChildren, TwoCopiesAfterAPartitionBecomeTheOwnersOne) {
  start(40, {"a", "b"});
  at("a").manager->peer_gone(atom("b"), now);
  at("b").manager->peer_gone(atom("a"), now);
  ring({"a"});
  ring({"b"});
  EXPECT_EQ(at("a").sup->active() + at("b").sup->active(), 80u);
  ring({"a", "b"});
  expect_each_once_where_it_belongs({"a", "b"});
}

// The copy that was stopped took what it had learnt during the partition with it.
TEST_F(InferredHolders, TheOwnersCopyIsGivenTheStateOfTheOneThatEnds) {
  start(40, {"a", "b"});
  std::map<std::string, std::string> owners;
  for (const ChildSpec& spec : specs)
    owners[to_text(spec.id)] = at("a").manager->routes().owner_of(spec.id)->atom_name();
  at("a").manager->peer_gone(atom("b"), now);
  at("b").manager->peer_gone(atom("a"), now);
  ring({"a"});
  ring({"b"});
  for (auto& [name, m] : members)
    for (auto& [id, state] : m.state) state = owners.at(id) == name ? 1 : 7;
  int dropped = 0;  // the source does not hear that its state has come
  lost = [&](const Message& m) { return is_step<handoff::Taken>(m) && dropped++ < 3; };
  ring({"a", "b"});
  at("a").manager->peer_reconnected(atom("b"), now);
  at("b").manager->peer_reconnected(atom("a"), now);
  wait(std::chrono::seconds(100));
  expect_each_once_where_it_belongs({"a", "b"});
  for (auto& [name, m] : members) {
    EXPECT_TRUE(m.paused.empty()) << name;
    for (auto& [id, state] : m.state)
      EXPECT_EQ(state, owners.at(id) == name ? 7 : 0) << id << " at " << name;
  }
}

TEST_P(MovedChildren, ADuplicateWhoseStateIsRefusedStaysUntilAMergeSucceeds) {
  with_children(20);
  for (const char* n : {"a", "b"}) add(n);
  at("a").manager->peer_gone(atom("b"), now);
  at("b").manager->peer_gone(atom("a"), now);
  ring({"a"});
  ring({"b"});
  lost = [&](const Message& m) {
    if (!is_step<handoff::Commit>(m)) return false;
    handoff::Message refusal = std::get<handoff::Message>(m.body);
    refusal.step = handoff::Refused{atom("no_such_move")};
    messages.push_back({m.to, m.from, refusal});
    return true;
  };
  ring({"a", "b"});
  wait(std::chrono::seconds(10));
  EXPECT_EQ(at("a").sup->active() + at("b").sup->active(), 40u);
  lost = nothing;
  wait(std::chrono::seconds(30));
  expect_each_once_where_it_belongs({"a", "b"});
}

TEST_P(MovedChildren, ARingThatChangesHalfWayTakesTheChildToItsLastOwner) {
  start(60, {"a"});
  set_states();
  add("b"), add("c");
  lost = [](const Message& m) { return is_step<handoff::Started>(m); };
  ring({"a", "b"});
  lost = nothing;
  ring({"a", "b", "c"});
  wait(std::chrono::seconds(100));
  expect_each_once_where_it_belongs({"a", "b", "c"});
  EXPECT_EQ(states_of_7(), 60);
}

struct BesideALegacyMember : InferredHolders {
  // `a` runs so many children, and is about to see a legacy member.
  void run_at_a(int children) {
    with_children(children);
    add("a"), add("legacy").alive = false;
    kinds["legacy"] = PeerKind::legacy;
    ring({"a"});
    at("a").manager->peer_is(atom("legacy"), PeerKind::legacy, now);
  }
};

TEST_F(BesideALegacyMember, ALegacyOwnerIsHandedTheSpecAndThenOursIsStopped) {
  run_at_a(30);
  legacy_answer = handoff::Refused{binary("undef")};
  sees("a", {"a", "legacy"});
  drive();
  EXPECT_EQ(at("a").sup->active(), 30u);
  EXPECT_GT(handed.size(), 0u);
  const Term pid = Term::pid(atom("legacy"), 9, 0, 1);
  legacy_answer = handoff::Started{{pid, pid}};
  wait(std::chrono::seconds(2));
  for (const auto& spec : specs)
    EXPECT_EQ(at("a").sup->find(spec.id).has_value(),
              *at("a").manager->routes().owner_of(spec.id) == atom("a"));
}

TEST_F(BesideALegacyMember, MovesThatTakeLongAreBounded) {
  run_at_a(300);
  sees("a", {"a", "legacy"});
  drive();
  EXPECT_EQ(handed.size(), kMaxMovesInFlight);
  wait(std::chrono::milliseconds(400));
  EXPECT_EQ(handed.size(), kMaxMovesInFlight);
}

TEST_F(BesideALegacyMember, AMemberThatLeavesGivesAwayAsManyAtOnceAsMayMove) {
  run_at_a(300);
  sees("a", {"legacy"}, true);
  drive();
  EXPECT_EQ(handed.size(), handoff::kMaxPaused);
}

TEST_F(BesideALegacyMember, AnOfferIsWaitedForAsLongAsAStepAndThePauseThereMayTake) {
  run_at_a(15);
  at("a").manager->handoffs().source().set_migrate_timeout(std::chrono::seconds(40));
  sees("a", {"a", "legacy"});
  drive();
  const std::size_t moving = handed.size();
  ASSERT_GT(moving, 0u);
  wait(std::chrono::seconds(59));
  EXPECT_EQ(handed.size(), moving);
  wait(std::chrono::seconds(2));
  EXPECT_EQ(handed.size(), 2 * moving)
      << "tried again after 20 s for the step and 40 s for open calls";
}

// They counted as `here` until the member had gone, and ran nowhere for so long.
TEST_F(InferredHolders, ChildrenThatWaitToStartOnAMemberThatLeavesAreNotHere) {
  with_children(12);
  add("a").manager->starts().set_limit(1);
  sees("a", {"a"});
  at("a").manager->take_effects();  // the first start takes its time
  sees("a", {"b"}, true);
  std::vector<Term> ids;
  for (const ChildSpec& spec : specs) ids.push_back(spec.id);
  at("a").manager->received(atom("b"), PeerAsk{atom("Elixir.S"), ids}, now);
  std::size_t not_here = 0;
  for (const MgrEffect& effect : at("a").manager->take_effects())
    if (const auto* const send = std::get_if<MgrSend>(&effect))
      if (const auto* const answer = std::get_if<PeerAnswer>(&send->body))
        not_here += answer->not_here.size();
  EXPECT_EQ(not_here, 11u);
}

}  // namespace
}  // namespace supervisorring
