#include "supervision/timers/clock_history.h"

#include <gtest/gtest.h>

namespace supervisorring::clock_history_test {
namespace {

using std::chrono::hours;
using std::chrono::minutes;

class StepsOfTheClock : public ::testing::Test {
 protected:
  StepsOfTheClock() { step({}); }

  void step(Duration by) {
    now = now + by;
    history.note(instant, now);
  }
  void pass(Duration time) {
    instant += time;
    step(time);
  }
  // Returns how long a timer of an hour, which was set at that time, still has to wait.
  std::int64_t minutes_left(WallMs since) const {
    const WallMs due = since + hours(1);
    return (history.corrected(since, due, now).value_or(due) - now) / minutes(1);
  }

  ClockHistory history;
  Instant instant;
  WallMs now{1'700'000'000'000};
};

TEST_F(StepsOfTheClock, ATimerWaitsForElapsedTime) {
  const WallMs first = now;
  pass(minutes(10));
  step(hours(24));
  const WallMs second = now;
  EXPECT_EQ(minutes_left(first), 50);
  pass(minutes(10));
  step(hours(-48));
  EXPECT_EQ(minutes_left(first), 40);
  EXPECT_EQ(minutes_left(second), 50);
  step(hours(24));
  EXPECT_FALSE(history.corrected(first, first + hours(1), now));
}

TEST_F(StepsOfTheClock, ATimerFromAnUnknownFutureBeginsAgain) {
  EXPECT_EQ(minutes_left(now + hours(24)), 60);
}

TEST_F(StepsOfTheClock, ACorrectionAfterABootLeavesOlderTimersAlone) {
  const WallMs before_boot = now + -(hours(2) + minutes(10));
  pass(minutes(1));
  step(hours(-2));
  EXPECT_EQ(minutes_left(before_boot), 49);
}

TEST_F(StepsOfTheClock, AStepAheadIsDoubtedUntilItHasSettled) {
  step(hours(2));
  pass(minutes(9));
  EXPECT_EQ(history.doubt(), hours(2));
  pass(minutes(1));
  EXPECT_EQ(history.doubt(), hours(0));
  EXPECT_TRUE(history.is_settled());
}

TEST_F(StepsOfTheClock, AMemberThatStartsInheritsTheStepsThatItHasMissed) {
  const WallMs before = now;
  pass(minutes(5));
  const Term before_the_step = history.to_term(instant);
  step(hours(2));
  for (const Term& told : {before_the_step, history.to_term(instant)}) {
    history = {};
    instant += hours(100);  // The steady clocks of two machines have nothing in common.
    EXPECT_TRUE(history.inherit(told, instant));
    step({});
    EXPECT_EQ(history.doubt(), hours(2));
    EXPECT_EQ(minutes_left(before), 55);
    EXPECT_FALSE(history.inherit(told, instant));
  }
}

}  // namespace
}  // namespace supervisorring::clock_history_test
