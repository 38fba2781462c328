// The bound on paused children, and the handoffs that wait for it.
#include "handoff_pair.h"

namespace supervisorring::handoff {
namespace {

class HandoffQueue : public testing::Test {
 protected:
  HandoffQueue() { source.window().set_base(4); }

  // Begins handoffs 1 to `last`. With start_first, a current member starts their candidates.
  void begin(int last, Order order = Order::start_first, Peer peer = Peer::current) {
    for (int id = 1; id <= last; ++id) {
      source.begin({integer(id), atom("spec"), instance, kNext, order, Purpose::move, peer}, now);
      if (order == Order::stop_first) answer(id, Vacant{});
      if (order == Order::start_first && peer == Peer::current) answer(id, Started{instance});
    }
  }
  void answer(int id, Step step) {
    source.received(kNext, {integer(id), Number{id}, std::move(step)}, now);
  }
  void cancel(int id) { source.cancel(integer(id), "it was deleted", now); }
  void complete(int id) {
    const Ticket ticket{Side::source, integer(id), Number{id}};
    source.done(ticket, {.instance = instance}, now);
    source.done(ticket, {}, now);
    answer(id, Taken{});
    source.done(ticket, {}, now);
  }
  // Returns the ids of the children that have been paused since the last call.
  std::string paused() {
    source.admit_queued(now);
    std::string ids;
    for (const Effect& effect : std::exchange(effects, {}))
      if (const auto* command = std::get_if<Command>(&effect);
          command && std::holds_alternative<Pause>(command->verb))
        ids += to_text(command->ticket.id);
    return ids;
  }

  const Instance instance{Term::pid(kHolder, 1, 0, 1), Term::pid(kHolder, 1, 0, 1), true};
  Instant now{seconds(100)};
  Effects effects;
  Source source{kHolder, Number{1}, effects};
};

class HandoffQueueOrders : public HandoffQueue, public testing::WithParamInterface<Order> {};
INSTANTIATE_TEST_SUITE_P(All, HandoffQueueOrders, testing::ValuesIn(kOrders));

TEST_P(HandoffQueueOrders, TheNextWaveBeginsWhenHalfOfTheLastIsDone) {
  begin(9, GetParam());
  EXPECT_EQ(paused(), "1234");
  EXPECT_FALSE(source.is_paused(integer(5)));
  EXPECT_EQ(source.doing(integer(5)), "queued for b");
  cancel(1);
  cancel(5);
  EXPECT_EQ(paused(), "");
  cancel(2);
  EXPECT_EQ(paused(), "67");
}

TEST_F(HandoffQueue, SlowHandoffsHoldUpNoWaveAndAQueuedOneHasNoDeadline) {
  begin(6);
  EXPECT_EQ(paused(), "1234");
  cancel(1);
  now += 10 * kMoveStepTimeout;
  source.timeout(now);
  EXPECT_EQ(paused(), "5");
  EXPECT_TRUE(source.contains(integer(6)));
}

TEST_F(HandoffQueue, TwiceAsManyArePausedOnlyWhilePausesAreShort) {
  begin(20);
  EXPECT_EQ(paused(), "1234");
  complete(1);
  EXPECT_EQ(paused(), "56789");
  now += kShortPause;
  for (const int id : {2, 3, 4, 5, 6}) complete(id);
  EXPECT_EQ(paused(), "10");
}

TEST_F(HandoffQueue, ALeaverPausesAsManyAsALongPauseAllows) {
  source.window().begin_leave(now);
  begin(20);
  EXPECT_EQ(paused(), "1234");
  now += kLongestPause / 2;
  complete(1);
  EXPECT_EQ(paused(), "56789");

  now += 2 * kLongestPause;
  complete(9);
  EXPECT_EQ(source.window().size(now), 4U);
}

TEST_F(HandoffQueue, ALeaverWithSomeShortPausesHurriesOnlyAfterAWhile) {
  PauseWindow& window = source.window();
  window.begin_leave(now);
  window.succeeded({kShortPause / 2, 4}, now);
  window.succeeded({kShortPause, 4}, now);
  EXPECT_EQ(window.size(now), 4U);

  now += kLeaverHurriesAfter;
  window.succeeded({kShortPause, 4}, now);
  EXPECT_EQ(window.size(now), 4 * kMaxWindowGrowth);
  window.end_leave();
  EXPECT_EQ(window.size(now), 4U);
}

TEST_F(HandoffQueue, ALeaverHurriesIfEachPauseTakesARoundTripBetweenRegions) {
  PauseWindow& window = source.window();
  window.begin_leave(now);
  window.succeeded({std::chrono::milliseconds(80), 4}, now);
  EXPECT_EQ(window.size(now), 4 * kMaxWindowGrowth);
}

TEST_F(HandoffQueue, AMergeIsNotQueuedSinceTheTargetHasPausedItsInstance) {
  begin(5);
  source.begin({integer(6), atom("spec"), instance, kNext}, now);
  answer(6, Running{instance, Term()});
  EXPECT_EQ(paused(), "12346");
}

TEST_F(HandoffQueue, ALegacyMemberIsOfferedOnlyWhatCanBePaused) {
  begin(6, Order::start_first, Peer::legacy);
  EXPECT_EQ(effects.size(), 4u);
  EXPECT_EQ(source.doing(integer(5)), "queued for b");
}

TEST_F(HandoffQueue, AQueuedHandoffFailsWithItsConnection) {
  begin(6);
  source.interrupted(kNext, now);
  EXPECT_EQ(source.take_outcomes().size(), 6u);
  EXPECT_EQ(paused(), "1234");
}

}  // namespace
}  // namespace supervisorring::handoff
