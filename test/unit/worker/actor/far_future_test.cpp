// Times after 2262, and durations above 292 years, overflowed in their conversion to nanoseconds.
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>

#include "supervisorring/durable.h"
#include "supervisorring/testing.h"

namespace supervisorring::far_future_test {

using namespace std::chrono;

// Runs a script when it starts, and counts the messages that follow.
struct Sleeper : Actor<Sleeper> {
  explicit Sleeper(std::function<Task<>()> given) : script(std::move(given)) {}
  Task<> start() const { return script(); }
  void ring() { ++count; }
  int rings() const { return count; }

  std::function<Task<>()> script;
  int count = 0;
};
SR_HANDLERS(Sleeper, start, ring, rings);

struct Started : TestWorkerBase {
  explicit Started(const std::function<Task<>()>& script)
      : TestWorkerBase([script] { return std::make_unique<Sleeper>(script); }, {}) {
    cast(atom("start"));
  }
  explicit Started(durable::When when)
      : Started(
            [when]() -> Task<> { co_return durable::schedule<&Sleeper::ring>(atom("t"), when); }) {}
};

void expect_timer_on(sys_days day, const durable::When& when) {
  Started sleeper(when);
  sleeper.advance(day - floor<seconds>(system_clock::now()) - days(1));
  EXPECT_EQ(sleeper.call(atom("rings")), integer(0));
  sleeper.advance(days(3));
  EXPECT_EQ(sleeper.call(atom("rings")), integer(1));
}

TEST(TheFarFuture, HasDurableTimers) {
  for (const int number : {2263, 2600, 9999}) {
    const sys_days day(year(number) / 12 / 31);
    expect_timer_on(day, durable::at(day));
    expect_timer_on(day, {.at = sys_seconds(day)});
    expect_timer_on(day, durable::after(day - floor<seconds>(system_clock::now())));
    expect_timer_on(day, durable::every(day - floor<seconds>(system_clock::now())));
  }
  expect_timer_on(year(2262) / 4 / 11, durable::at(sys_time<nanoseconds>::max()));
}

TEST(TheFarFuture, EndsWhereItDoesInErlang) {
  const sys_time<milliseconds> last(milliseconds(std::int64_t{1} << 48));
  const seconds wraps_to_zero(std::int64_t{1} << 61);
  EXPECT_FALSE(Started(durable::at(last)).ended());
  for (const durable::When& when :
       {durable::at(last + microseconds(1)), durable::at(sys_days::max()),
        durable::at(sys_days(year(1500) / 1 / 1)), durable::at(sys_seconds(wraps_to_zero)),
        durable::after(wraps_to_zero), durable::every(wraps_to_zero + seconds(1))})
    EXPECT_NE(to_text(Started(when).ended().value()).find("out of range"), std::string::npos);
}

TEST(TheFarFuture, DoesNotEndADelayAtOnce) {
  Started sleeper([]() -> Task<> {
    auto process = ActorBase::current().process();
    process.send_after(milliseconds::max(), atom("observer"), atom("late"));
    process.send_after(Duration::max(), atom("observer"), atom("late"));
    co_await delay(years(300));
    process.send(atom("observer"), atom("late"));
  });
  sleeper.advance(years(99));
  EXPECT_TRUE(sleeper.sent().empty());
  sleeper.advance(years(202));
  EXPECT_EQ(sleeper.sent().size(), 3U);
}

TEST(TheFarFuture, IsTheLongestTimeoutThatABeamAccepts) {
  Started caller([]() -> Task<> { co_await call_child("sup", 1, "get").within(hours::max()); });
  EXPECT_EQ(caller.asked().at(0).request[2][3], integer(4'294'967'295));
}

TEST(TheFarFuture, IsNoDateTimeBeyondElixirsCalendar) {
  EXPECT_EQ(as_term(sys_days(year(9999) / 12 / 31)).at("year"), integer(9999));
  EXPECT_THROW(as_term(sys_days::max()), BadTerm);
  EXPECT_THROW(as_term(sys_time<hours>::min()), BadTerm);
}

}  // namespace supervisorring::far_future_test
