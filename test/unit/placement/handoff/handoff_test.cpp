// The orders of a handoff, its failures, and its flow control.
#include "handoff_pair.h"

namespace supervisorring::handoff {
namespace {

// ---- the orders ------------------------------------------------------------------------------

TEST_F(Handoffs, StartFirstPausesOnlyWhenTheCandidateRuns) {
  begin(Order::start_first);
  EXPECT_EQ(run(),
            "offer b:Start started a:Pause a:Transfer commit b:Adopt taken a:Retire open b:Resume");
  EXPECT_EQ(where(), "b=7");
  EXPECT_EQ(outcome(), "ok");
  EXPECT_EQ(last_lineage, atom("lineage"));
  const auto arrivals = b.target.take_arrivals();
  ASSERT_EQ(arrivals.size(), 1u);
  EXPECT_TRUE(arrivals[0].arrived);
}

TEST_F(Handoffs, PauseFirstStartsTheCandidateAfterTheLastUpdate) {
  begin(Order::pause_first);
  EXPECT_EQ(run(),
            "a:Pause offer b:Start started a:Transfer commit b:Adopt taken a:Retire open b:Resume");
  EXPECT_EQ(where(), "b=7");
}

TEST_F(Handoffs, StopFirstAsksBeforeItStopsAndNeverHasTwoInstances) {
  begin(Order::stop_first);
  EXPECT_EQ(run(),
            "offer vacant a:Pause a:Stop offer b:Start started commit b:Adopt taken a:Retire open "
            "b:Resume");
  EXPECT_EQ(where(), "b=7");
}

TEST_F(Handoffs, AMemberReplacesAnInstanceOfItsOwnByAFreshOne) {
  Plan local = plan();
  local.target = kHolder;
  a.source.begin(local, now);
  run();
  EXPECT_EQ(where(), "a=7");
  EXPECT_NE(a.pid, local.instance.pid);
  EXPECT_EQ(outcome(), "ok");
}

// ---- large states ----------------------------------------------------------------------------

class LargeHandoffs : public Handoffs {
 protected:
  LargeHandoffs() { a.state = large; }
  const Term large = binary(std::string(kLargestWholeState, 'x') + "end");
};

// A graceful stop lost a state that did not fit one message.
TEST_F(LargeHandoffs, OnePieceIsOnItsWayAtATime) {
  begin();
  run("a:ReadPiece");
  std::string pieces;
  for (std::size_t sent = 0; sent <= kLargestWholeState; sent += kPieceBytes)
    pieces += " a:ReadPiece piece b:WritePiece next";
  EXPECT_EQ(run("commit"), pieces.substr(1));
  run();
  EXPECT_EQ(outcome(), "ok");
  EXPECT_TRUE(b.state == large);
}

TEST_F(LargeHandoffs, AnInterruptionLeavesTheStateAtTheSource) {
  begin(Order::stop_first);
  run("next");
  disconnect();
  run();
  EXPECT_EQ(outcome(), "the connection went");
  EXPECT_TRUE(a.pid.is_pid() && a.state == large && !b.candidate.is_pid());
}

// ---- between the languages -------------------------------------------------------------------

TEST(HandoffLanguages, ABeamStateIsReportedUnlessMigrateOrTheStoreCarriesIt) {
  for (const bool migrates : {false, true})
    for (const bool on_demand : {false, true}) {
      HandoffPair pair;
      pair.native = false;
      pair.changes_language = true;
      pair.has_callback = migrates;
      Plan plan = pair.plan();
      plan.on_demand = on_demand;
      pair.a.source.begin(plan, pair.now);
      pair.run();
      EXPECT_EQ(pair.dropped.size(), migrates || on_demand ? 0U : 1U);
    }
}

TEST(HandoffLanguages, TheSourceReportsACppStateIfTheTargetIsTooOldToDoSo) {
  for (const Peer peer : {Peer::current, Peer::legacy}) {
    HandoffPair pair;
    pair.changes_language = true;
    Plan plan = pair.plan();
    plan.peer = peer;
    pair.a.source.begin(plan, pair.now);
    pair.run();
    EXPECT_EQ(pair.dropped.size(), peer == Peer::current ? 0U : 1U);
  }
}

// ---- failures --------------------------------------------------------------------------------

TEST(HandoffFaults, ACommandThatFailsLeavesTheChildAtTheSourceWithItsState) {
  for (const Order order : kOrders)
    for (const char* command :
         {"b:Start", "a:Pause", order == Order::stop_first ? "a:Stop" : "a:Transfer", "b:Adopt"}) {
      HandoffPair pair;
      pair.failing = command;
      pair.begin(order);
      SCOPED_TRACE(pair.run());
      EXPECT_EQ(pair.where(), "a=7");
      EXPECT_TRUE(pair.outcome().ends_with("broken"));
      EXPECT_TRUE(pair.dropped.empty());
      pair.failing.clear();
      pair.begin(order);
      pair.run();
      EXPECT_EQ(pair.where(), "b=7");
    }
}

TEST(HandoffFaults, AnObjectionToTheCommitIsATransientFailure) {
  for (const Order order : kOrders) {
    HandoffPair pair;
    pair.objection = atom("not_owner");
    pair.begin(order);
    pair.run();
    EXPECT_EQ(pair.where(), "a=7");
    const Outcome outcome = pair.a.source.take_outcomes().at(0);
    EXPECT_EQ(outcome.failure, "refused: not_owner");
    EXPECT_EQ(outcome.target, kNext);
    EXPECT_TRUE(outcome.transient);
  }
}

TEST(HandoffFaults, ATargetThatIsLostAtAnyStepLeavesTheChildAtTheSourceUnlessItHadTakenIt) {
  at_each_step([](HandoffPair& pair) {
    const bool holds = pair.a.source.contains(kId) && pair.a.source.holds(kId);
    pair.b.alive = false;
    pair.a.source.lost(kNext, pair.now);
    pair.run();
    EXPECT_EQ(pair.where(), holds ? "a=7" : "nowhere");
  });
}

TEST(HandoffFaults, ASourceThatIsLostAtAnyStepLeavesNoCandidateAndNothingPaused) {
  at_each_step([](HandoffPair& pair) {
    const bool committed =
        pair.b.pid.is_pid() || (pair.b.target.contains(kId) && !pair.b.target.awaits_commit(kId));
    pair.a.alive = false;
    pair.b.target.interrupted(kHolder);
    pair.b.target.open_all(kHolder);
    pair.run();
    EXPECT_EQ(pair.where(), committed ? "b=7" : "nowhere");
  });
}

TEST(HandoffFaults, AConnectionThatIsLostAtAnyStepLeavesOneInstanceWithTheState) {
  at_each_step([](HandoffPair& pair) {
    pair.disconnect();
    pair.a.source.repeat_commits(kNext);
    pair.run();
    pair.b.target.open_all();
    pair.run();
    EXPECT_EQ(pair.where(), pair.outcome() == "ok" ? "b=7" : "a=7");
  });
}

TEST(HandoffFaults, ACancellationAtAnyStepLeavesOneInstanceWithTheState) {
  at_each_step([](HandoffPair& pair) {
    if (!pair.a.source.contains(kId)) return;
    const bool late = pair.a.source.is_past_return(kId);
    pair.a.source.cancel(kId, "it was deleted", pair.now);
    pair.run();
    EXPECT_EQ(pair.where(), late ? "b=7" : "a=7");
    EXPECT_EQ(pair.outcome(), late ? "ok" : "it was deleted");
  });
}

TEST(HandoffFaults, ATargetThatStandsDownAtAnyStepLeavesOneInstanceWithTheState) {
  at_each_step([](HandoffPair& pair) {
    if (pair.b.target.adopts_any()) pair.step();
    pair.b.target.abandon_all(atom("not_ready"));
    pair.run();
    EXPECT_EQ(pair.where(), pair.outcome() == "ok" ? "b=7" : "a=7");
  });
}

TEST_F(Handoffs, AnOfferTimesOutAndItsLateAnswerIsAborted) {
  a.source.set_migrate_timeout(seconds(5));
  begin(Order::pause_first);
  run("started");
  a.source.timeout(now + kMoveStepTimeout + seconds(4));
  EXPECT_TRUE(a.source.contains(kId));
  a.source.timeout(now + kMoveStepTimeout + seconds(5));
  run();
  EXPECT_EQ(outcome(), "no answer in time");
  EXPECT_EQ(where(), "a=7");
}

TEST_F(Handoffs, AStartHasNoTimeoutWhileItsTargetAnswers) {
  start_hangs = true;
  begin(Order::pause_first);
  run();
  const auto pass = [this](int count) {
    for (int i = 0; i < count; ++i) {
      a.source.timeout(now += seconds(1));
      EXPECT_EQ(run().find("Start"), std::string::npos);
    }
  };
  pass(600);
  EXPECT_TRUE(a.source.contains(kId));
  b.alive = false;
  pass(30);
  EXPECT_EQ(outcome(), "no answer in time");
}

TEST(HeavyHandoffs, OnlyAHeldCandidateMayStartBeforeThePause) {
  for (const bool is_held : {true, false}) {
    HandoffPair pair;
    pair.changes_language = !is_held;
    Plan plan = pair.plan(Order::pause_first);
    plan.serves_during_setup = true;
    pair.a.source.begin(plan, pair.now);
    EXPECT_EQ(pair.run("a:Transfer"),
              is_held ? "offer b:Start started a:Pause"
                      : "offer b:Start started abort a:Pause b:Discard offer b:Start started");
    pair.run();
    EXPECT_EQ(pair.where(), "b=7");
  }
}

TEST_F(Handoffs, NoTimeoutEndsACommit) {
  begin();
  run("taken");
  disconnect();
  a.source.timeout(now + std::chrono::hours(24));
  run();
  EXPECT_EQ(a.source.undecided(), std::vector<Term>{kNext});
  EXPECT_TRUE(a.paused);
}

TEST_F(Handoffs, AnAnswerOfAnotherMemberOrToAnEarlierAttemptIsAborted) {
  begin();
  a.effects.clear();
  const Started started{{a.pid, a.pid}};
  a.source.received(atom("c"), {kId, Number{100}, started}, now);
  a.source.received(kNext, {kId, Number{99}, started}, now);
  EXPECT_EQ(run(), "abort abort");
  EXPECT_EQ(a.source.doing(kId), "offered to b");
}

TEST_F(Handoffs, AChildThatEndsBeforeItsTransferIsNotHandedOff) {
  begin();
  run("started");
  a.source.instance_is(kId, a.pid = Term(), now);
  run();
  EXPECT_EQ(outcome(), "it does not run any more");
  EXPECT_EQ(where(), "nowhere");
}

TEST_F(Handoffs, ACandidateThatExitsFailsTheHandoff) {
  begin();
  run("a:Transfer");
  b.target.done({Side::target, kId, Number{100}}, {.error = "the new instance ended"});
  run();
  EXPECT_EQ(outcome(), "refused: the new instance ended");
  EXPECT_EQ(where(), "a=7");
}

TEST_F(Handoffs, AStoppedChildKeepsItsStateUntilItStartsAgain) {
  objection = atom("not_ready");
  failing = "a:Start";
  begin(Order::stop_first);
  run();
  for (int i = 0; i < 20; ++i) {
    a.source.timeout(now += kRestartInterval);
    run();
  }
  EXPECT_EQ(where(), "unfinished");
  failing.clear();
  a.source.timeout(now += kRestartInterval);
  run();
  EXPECT_EQ(where(), "a=7");
  EXPECT_TRUE(dropped.empty());
}

TEST_F(Handoffs, AStoppedChildThatStartsNowhereIsReportedAsDropped) {
  objection = atom("not_ready");
  failing = "a:Start";
  begin(Order::stop_first);
  run();
  a.source.timeout(now += kRestartTimeout);
  run();
  EXPECT_EQ(where(), "nowhere");
  EXPECT_EQ(dropped, std::vector<std::string>{"it was stopped for a handoff, and did not start"});
  EXPECT_EQ(outcome(), "refused: not_ready");
}

TEST_F(Handoffs, AStaleInstanceIsNotResumed) {
  failing = "b:Adopt";
  saved.stands = Standing::stale;
  begin();
  run();
  EXPECT_EQ(where(), "a=7 paused");
}

// ---- repetitions -----------------------------------------------------------------------------

TEST_F(Handoffs, ARepeatedOfferStartsOneCandidateAndARepeatedCommitAdoptsItOnce) {
  begin();
  a.effects.push_back(Effect(a.effects[0]));
  EXPECT_EQ(run("commit"), "offer offer b:Start vacant started a:Pause a:Transfer");
  a.source.repeat_commits(kNext);
  EXPECT_EQ(run("taken"), "commit commit b:Adopt");
  lose_messages();
  b.target.open_all();
  a.source.repeat_commits(kNext);
  run();
  EXPECT_EQ(outcome(), "ok");
  EXPECT_EQ(where(), "b=7");
}

TEST_F(Handoffs, ANewAttemptReplacesTheCandidateOfOneThatCouldNotBeAborted) {
  begin();
  run("started");
  a.source.interrupted(kNext, now);
  lose_messages();
  begin();
  EXPECT_TRUE(run().starts_with("offer b:Discard b:Start started"));
  EXPECT_EQ(where(), "b=7");
}

TEST(HandoffFaults, ARestartedPortProgramAsksTheTargetWhoHoldsTheChild) {
  for (const bool arrived : {false, true}) {
    HandoffPair pair;
    pair.native = false;
    pair.begin();
    pair.run(arrived ? "taken" : "commit");
    ASSERT_TRUE(pair.record);
    pair.a.source.forget_all();
    pair.disconnect();
    pair.a.source.take_over(kId, *pair.record, pair.now);
    pair.a.source.repeat_commits(kNext);
    pair.run();
    EXPECT_EQ(pair.where(), arrived ? "b=7" : "a=7");
  }
}

TEST_F(Handoffs, ARecordThatIsNoCommitIsErased) {
  record = atom("stopping");
  a.source.take_over(kId, *record, now);
  EXPECT_EQ(run(), "");
  EXPECT_EQ(where(), "a=7");
}

// ---- updates during the transfer -------------------------------------------------------------

TEST_F(Handoffs, ADisturbedTransferIsRepeatedWithAFreshCandidate) {
  native = false;
  disturbed = 1;
  begin();
  EXPECT_EQ(
      run("commit"),
      "offer b:Start started a:Pause a:Transfer abort offer b:Discard b:Start started a:Transfer");
  run();
  EXPECT_EQ(where(), "b=7");
  EXPECT_TRUE(dropped.empty());
}

TEST_F(Handoffs, AChildThatIsAlwaysDisturbedGoesInTheEndAndThatIsReported) {
  native = false;
  disturbed = 100;
  begin();
  run();
  EXPECT_EQ(100 - disturbed, kMaxTransfers);
  EXPECT_EQ(where(), "b=7");
  EXPECT_EQ(dropped.size(), 1u);
}

TEST_F(Handoffs, ACandidateThatStartedBeforeTheLastCheckpointIsReplaced) {
  native = has_callback = false;
  begin();
  run("a:Pause");
  ++saved.writes;
  EXPECT_EQ(run("commit"), "a:Pause a:Transfer abort offer b:Discard b:Start started");
  run();
  EXPECT_EQ(last_lineage, Term()) << "the candidate is based on what it has read itself";
}

TEST_F(Handoffs, ALegacyMemberKeepsItsInstanceWhenMigrateFailsAndTheLossIsReported) {
  native = false;
  failing = "a:Transfer";
  Plan to_legacy = plan();
  to_legacy.peer = Peer::legacy;
  a.source.begin(to_legacy, now);
  run();
  EXPECT_EQ(where(), "b=0");
  EXPECT_EQ(dropped, std::vector<std::string>{"broken"});
}

// ---- the byte window -------------------------------------------------------------------------

class HandoffWindow : public testing::Test {
 protected:
  void make_ready(int id, const Term& target, std::size_t bytes) {
    const Instance instance{Term::pid(kHolder, 1, 0, 1), Term::pid(kHolder, 1, 0, 1), true};
    const Ticket ticket{Side::source, integer(id), Number{id}};
    source.begin({ticket.id, atom("spec"), instance, target}, now);
    source.received(target, {ticket.id, ticket.number, Started{instance}}, now);
    source.done(ticket, {.instance = instance}, now);
    source.done(ticket, {.state = tuple(binary(std::string(bytes, 'x')))}, now);
  }
  void answer(int id, Step step) {
    source.received(kNext, {integer(id), Number{id}, std::move(step)}, now);
  }
  std::string commits() {
    std::string ids;
    for (const Effect& effect : std::exchange(effects, {}))
      if (const auto* send = std::get_if<Send>(&effect);
          send && std::holds_alternative<Commit>(send->message.step))
        ids += to_text(send->message.id);
    return ids;
  }
  Instant now{seconds(100)};
  Effects effects;
  Source source{kHolder, Number{1}, effects};
};

TEST_F(HandoffWindow, StatesWaitInOrderUntilEarlierOnesAreAnswered) {
  for (int id = 1; id <= 6; ++id) make_ready(id, kNext, kMaxBytesInFlight / 2);
  EXPECT_EQ(commits(), "12");
  answer(1, Taken{});
  EXPECT_EQ(commits(), "3");
  source.cancel(integer(4), "it was deleted", now);
  answer(2, Refused{atom("not_ready")});
  EXPECT_EQ(commits(), "5");
}

TEST_F(HandoffWindow, AStateLargerThanTheWindowGoesAloneAndHoldsUpNoOtherMember) {
  make_ready(1, kNext, kMaxBytesInFlight + 1);
  make_ready(2, kNext, 1);
  make_ready(3, atom("c"), 1);
  EXPECT_EQ(commits(), "13");
  answer(1, Taken{});
  EXPECT_EQ(commits(), "2");
}

TEST_F(HandoffWindow, IsEmptyAgainAfterItsMemberWasLost) {
  for (int id = 1; id <= 2; ++id) make_ready(id, kNext, kMaxBytesInFlight);
  source.lost(kNext, now);
  EXPECT_EQ(source.size(), 0u);
  make_ready(3, kNext, 1);
  EXPECT_EQ(commits(), "13");
}

TEST(HandoffMessages, OfAnotherShapeAreRefused) {
  for (const char* text :
       {"hello", "{id, 1}", "{id, one, open}", "{id, 1, close}",
        "{id, 1, {started, no, pid, true}}", "{id, 1, {commit, [], state, [], [], [], false}}"})
    EXPECT_THROW(read_message(T(text)), BadTerm) << text;
}

}  // namespace
}  // namespace supervisorring::handoff
