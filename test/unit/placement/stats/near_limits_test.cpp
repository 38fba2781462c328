#include "placement/stats/near_limits.h"

#include <gtest/gtest.h>

namespace supervisorring {
namespace {

class NearLimitsTest : public ::testing::Test {
 protected:
  void save(std::size_t kib, const Term& part = {}) {
    limits.state_saved(atom("lobby"), part, kib << 10U, now);
  }

  NearLimits limits;
  Instant now{};
};

TEST_F(NearLimitsTest, AStateIsLoggedOnceAtThreeQuarters) {
  save(767);
  EXPECT_TRUE(limits.take_warnings(now).empty());
  save(768);
  EXPECT_EQ(limits.take_warnings(now).at(0), "lobby has reached 75% of the limit on its state");
  now += std::chrono::minutes(1);
  save(900);
  EXPECT_TRUE(limits.take_warnings(now).empty());
}

TEST_F(NearLimitsTest, EachPartIsListedUntilItShrinksOrIsLeftAlone) {
  save(900);
  save(800, atom("picture"));
  limits.rows_reported(atom("lobby"), atom("timers"), 10, now);
  EXPECT_EQ(limits.figures(now).size(), 2U);
  save(1);
  EXPECT_EQ(limits.figures(now)[0].at("percent"), integer(78));
  EXPECT_EQ(limits.figures(now + NearLimits::kRemembered).size(), 0U);
}

}  // namespace
}  // namespace supervisorring
