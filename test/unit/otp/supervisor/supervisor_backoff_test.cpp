// The flag on_crash_loop => backoff.
#include <climits>

#include "sup_supervisor_fixture.h"

namespace supervisorring {
namespace {

class Backoff : public SupervisorFixture {
 protected:
  void with_children(const std::string& strategy = "one_for_one") {
    make(("#{strategy => " + strategy + ", intensity => 2, on_crash_loop => backoff}").c_str());
    for (const char* id : {"a", "bad", "c"}) start(id);
  }
  void crash_into_backoff(const char* id = "bad") {
    for (int i = 0; i < 3; ++i) {
      happened();
      exits(id, "boom");
    }
  }
  // Returns how long that took.
  Duration await_timeout() {
    const Instant before = std::exchange(now, sup->next_timeout().value_or(now));
    sup->timeout(now);
    drive();
    return now - before;
  }
};

TEST_F(Backoff, EachChildHasAnIntensityOfItsOwn) {
  with_children();
  for (const char* id : {"a", "bad", "c", "a", "bad", "c"}) exits(id, "boom");
  EXPECT_EQ(table(), "a bad c ");
  exits("bad", "boom");
  EXPECT_EQ(table(), "a bad(restarting) c ");
  EXPECT_EQ(sup->failing(T("bad")).value_or(FailingChild{}).reason, T("boom"));
  EXPECT_FALSE(end);
}

TEST_F(Backoff, TheDelayDoublesUpToItsLimit) {
  with_children();
  crash_into_backoff();
  for (Duration longest = kFirstBackoff; now < Instant(std::chrono::minutes(10));
       longest = std::min(2 * longest, kLongestBackoff)) {
    const Duration delay = await_timeout();
    EXPECT_GE(delay, longest / 2);
    EXPECT_LE(delay, longest);
    EXPECT_EQ(happened(), "+bad");
    exits("bad", "boom");
  }
}

TEST_F(Backoff, AChildThatHasRunForAPeriodRestartsAtOnceAgain) {
  with_children();
  crash_into_backoff();
  await_timeout();
  now += std::chrono::seconds(6);
  exits("bad", "boom");
  EXPECT_EQ(table(), "a bad c ");
}

TEST_F(Backoff, StartsThatFailSlowlyLeadToItAsWell) {
  with_children();
  hold_starts = true;
  exits("bad", "boom");
  for (int i = 0; i < 3; ++i) {
    now += std::chrono::seconds(10);
    not_started(SupStart(held.back()));
  }
  EXPECT_TRUE(sup->awaits_attempt(T("bad")));
}

TEST_F(Backoff, AChildInItRestartsNoGroupAndIsRestartedByNone) {
  for (const char* strategy : {"one_for_all", "rest_for_one"}) {
    with_children(strategy);
    crash_into_backoff();
    EXPECT_EQ(happened(), "");
    exits("a", "boom");
    EXPECT_EQ(happened(), "-c +a +c");
    await_timeout();
    EXPECT_EQ(happened(), "+bad");
  }
}

TEST_F(Backoff, TheGroupGoesOnWithoutAChildThatDoesNotStart) {
  with_children("one_for_all");
  failing = {"bad"};
  exits("a", "boom");
  EXPECT_EQ(table(), "a bad(restarting) c ");
  EXPECT_FALSE(end);
}

TEST_F(Backoff, RestartTriesAtOnceAndTerminateEndsTheAttempts) {
  with_children();
  crash_into_backoff();
  failing = {"bad"};
  EXPECT_EQ(call("{restart_child, bad}"), T("{error, broken}"));
  EXPECT_TRUE(sup->awaits_attempt(T("bad")));
  EXPECT_EQ(call("{terminate_child, bad}"), T("ok"));
  EXPECT_EQ(table(), "a bad(undefined) c ");
  EXPECT_FALSE(sup->next_timeout());
}

TEST_F(Backoff, TenThousandChildrenComeBackAfterAnOutageWithoutAStampede) {
  constexpr int kChildren = 10'000;
  make("#{on_crash_loop => backoff}");
  sup->limit_starts(256);
  for (int i = 0; i < kChildren; ++i) start(std::to_string(i));
  fail_starts = INT_MAX;
  for (int i = 0; i < kChildren; ++i) exits(std::to_string(i), "database_gone");
  const auto starts_in_a_second = [this] {
    starts = 0;
    for (const Instant until = now + std::chrono::seconds(1); now < until;) {
      sup->timeout(now += std::chrono::milliseconds(2));
      EXPECT_LE(sup->starting(), 256U);
      drive();
    }
    return starts;
  };
  for (int second = 0; second < 60; ++second) starts_in_a_second();
  fail_starts = 0;
  for (int second = 0; second < 30; ++second) EXPECT_LT(starts_in_a_second(), kChildren / 10);
  EXPECT_EQ(sup->active(), static_cast<std::size_t>(kChildren));
  EXPECT_FALSE(end);
}

TEST_F(Backoff, ByDefaultTheSupervisorGivesUpAndNamesTheChild) {
  make("{one_for_one, 2, 5}");
  sup->set_backs_off([](const Term& id, Instant) { return id.is_atom("known"); });
  start("known");
  start("bad");
  crash_into_backoff("known");
  EXPECT_FALSE(end);
  crash_into_backoff();
  EXPECT_TRUE(end);
  EXPECT_EQ(failures.back().id, T("bad"));
  EXPECT_FALSE(failures.back().delay);
}

}  // namespace
}  // namespace supervisorring
