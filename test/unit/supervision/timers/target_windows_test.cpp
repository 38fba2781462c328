#include "supervision/timers/target_windows.h"

#include <gtest/gtest.h>

namespace supervisorring::target_windows_test {
namespace {

using std::chrono::milliseconds;

struct MessageWindow : testing::Test {
  // Fills the window, and returns its next size.
  std::size_t exchange(Duration link, Duration handler) {
    const auto batch = windows.open(target, windows.room(target), now);
    now += link + static_cast<int>(batch.messages) * handler;
    windows.close(batch, now);
    return windows.room(target);
  }

  const Term target = atom("target");
  TargetWindows windows;
  Instant now;
};

TEST_F(MessageWindow, FillsALongLinkAfterTwoBatches) {
  exchange(milliseconds(240), {});
  EXPECT_EQ(exchange(milliseconds(240), {}), TargetWindows::kMost);
}

TEST_F(MessageWindow, ShrinksWhenTheHandlersBecomeSlowUntilItIsIdle) {
  exchange(milliseconds(1), {});
  EXPECT_EQ(exchange({}, milliseconds(100)), 10U);
  EXPECT_EQ(exchange({}, milliseconds(5'000)), TargetWindows::kLeast);

  windows.forget_idle(now + milliseconds(2'000));
  EXPECT_EQ(windows.room(target), TargetWindows::kFirst);
}

TEST_F(MessageWindow, HoldsABoundedNumberOfDeliveriesUntilThereIsRoom) {
  const auto batch = windows.open(target, TargetWindows::kFirst, now);
  std::size_t waiting = 0;
  for (; !windows.is_overloaded(target); ++waiting) windows.wait(target, [](ProcessContext&) {});
  EXPECT_EQ(waiting, TargetWindows::kMost);
  EXPECT_FALSE(windows.take_waiter(target));

  now += milliseconds(60'000);
  windows.forget_idle(now);
  windows.close(batch, now);
  while (windows.take_waiter(target)) --waiting;
  EXPECT_EQ(waiting, 0U);
}

}  // namespace
}  // namespace supervisorring::target_windows_test
