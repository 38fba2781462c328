// How a server on demand moves.
#include "handoff_pair.h"
#include "placement/manager/activation_trials.h"

namespace supervisorring::handoff {
namespace {

struct MovingServer : Handoffs {
  void begin_move(Order order = Order::pause_first) {
    Plan server = plan(order);
    server.may_passivate = true;
    a.source.begin(server, now);
  }
};

TEST_F(MovingServer, AnIdleOneIsPassivatedWithoutItsTarget) {
  begin_move();
  EXPECT_EQ(run(), "a:Pause a:Passivate");
  EXPECT_EQ(where(), "nowhere");
  EXPECT_TRUE(a.source.take_outcomes().at(0).passivated);
}

TEST_F(MovingServer, ABusyOneIsActivatedAtItsTarget) {
  idle = false;
  begin_move();
  run();
  EXPECT_EQ(where(), "b=7");
  EXPECT_FALSE(a.source.take_outcomes().at(0).passivated);
}

TEST_F(MovingServer, ABusyOneStaysIfItsTargetCannotActivateIt) {
  idle = false;
  failing = "b:Start";
  begin_move();
  run();
  EXPECT_EQ(where(), "a=7");
}

TEST_F(MovingServer, ABusyOneIsNotOfferedToATargetThatWasLostMeanwhile) {
  idle = false;
  begin_move();
  run("a:Passivate");
  a.source.lost(kNext, now);
  run();
  EXPECT_EQ(where(), "a=7");
}

TEST_F(MovingServer, APassivationCannotBeTakenBack) {
  begin_move();
  run("a:Passivate");
  a.source.cancel(kId, "it belongs here again", now);
  disconnect();
  EXPECT_EQ(run(), "a:Passivate");
  EXPECT_EQ(outcome(), "ok");
}

TEST_F(MovingServer, AKnownDuplicateIsMerged) {
  run_at(b, 3);
  begin_move(Order::stop_first);
  run();
  EXPECT_EQ(where(), "b=10");
}

TEST_F(MovingServer, ATargetIsTrustedFromItsFirstActivationToItsFirstFailure) {
  ActivationTrials trials;
  const ActivationTrials::Subject saved_one{kNext, true};
  const auto passes_after = [&](const std::optional<std::string>& failure, bool transient) {
    trials.begin(kId, saved_one, now);
    trials.conclude({kId, kNext, Purpose::move, {}, failure, transient});
    return trials.has_passed(saved_one);
  };
  trials.begin(kId, saved_one, now);
  EXPECT_TRUE(trials.is_awaited(saved_one, now));
  EXPECT_FALSE(trials.is_awaited(saved_one, now + kTrialPatience));
  EXPECT_FALSE(passes_after("not_ready", true));
  EXPECT_TRUE(passes_after(std::nullopt, false));
  EXPECT_FALSE(trials.has_passed({kNext, false}));
  EXPECT_FALSE(passes_after("bad_state", false));
  EXPECT_FALSE(passes_after(std::nullopt, false));
}

}  // namespace
}  // namespace supervisorring::handoff
