// Which servers count as slow, backlogged and stuck, and for how long.
#include "placement/stats/server_loads.h"

#include <chrono>

#include "term_test_kit.h"

namespace supervisorring {
namespace {

class ServerLoadsTest : public testing::Test {
 protected:
  static Instant second(int number) { return Instant{} + std::chrono::seconds(number); }
  std::string state_at(int number) const {
    return to_text(loads.load_of(id, second(number)).at("state"));
  }

  const Term id = atom("cart");
  ServerLoads loads;
};

TEST_F(ServerLoadsTest, OnlyAQueueThatLastsIsABacklog) {
  for (int now = 1; now <= 4; ++now) {
    loads.reported(id, {.queued = 30, .slowest_ms = 200}, second(now));
    EXPECT_EQ(state_at(now), now < 4 ? "slow" : "backlog");
  }
  loads.reported(id, {}, second(5));
  EXPECT_EQ(state_at(5), "slow");
  EXPECT_EQ(state_at(65), "ok");
}

TEST_F(ServerLoadsTest, AServerThatHasEndedIsNoLongerStuck) {
  loads.reported(id, {.running_ms = 5'000}, second(1));
  EXPECT_EQ(state_at(4), "stuck");
  EXPECT_EQ(state_at(5), "ok");
}

TEST_F(ServerLoadsTest, WorkThatNobodyAwaitsMayTakeLonger) {
  const auto stuck_after = [&](std::uint64_t ms) {
    loads.reported(id, {.running_ms = ms, .is_unawaited = true}, second(1));
    return Term::map(loads.figures(second(1))).at("stuck").to_int64();
  };
  EXPECT_EQ(stuck_after(24'000), 0);
  EXPECT_EQ(stuck_after(25'000), 1);
}

TEST_F(ServerLoadsTest, TheWorstAreNamedAndAllAreCounted) {
  for (std::uint64_t i = 0; i < 50; ++i)
    loads.reported(Term::unsigned_integer(i), {.running_ms = 5'000 + i}, second(1));
  const Term figures = Term::map(loads.figures(second(1)));
  EXPECT_EQ(figures.at("stuck"), integer(50));
  ASSERT_EQ(figures.at("slowest").size(), 10U);
  EXPECT_EQ(figures.at("slowest").elements()[0].at("id"), binary("49"));
}

}  // namespace
}  // namespace supervisorring
