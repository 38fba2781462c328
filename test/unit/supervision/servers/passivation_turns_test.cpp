#include "supervision/servers/passivation_turns.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

namespace supervisorring {
namespace {

class PassivationTurnsTest : public testing::Test {
 protected:
  using Ids = std::vector<std::int64_t>;

  // All turns are taken, and the servers 100, 101 and 102 wait.
  void SetUp() override {
    for (std::int64_t id = 0; id < std::int64_t{PassivationTurns::kAtOnce}; ++id)
      ASSERT_TRUE(ask(id));
    for (const std::int64_t id : {100, 101, 102}) ASSERT_FALSE(ask(id));
    ASSERT_EQ(begun(), Ids{});
  }

  bool ask(std::int64_t id) { return turns_.ask({integer(id), Term()}, now_); }

  Ids begun() {
    Ids ids;
    while (const auto server = turns_.next(now_)) ids.push_back(server->id.to_int64());
    return ids;
  }

  PassivationTurns turns_;
  Instant now_{};
};

TEST_F(PassivationTurnsTest, AFreeTurnGoesToTheServerThatHasWaitedLongest) {
  turns_.withdraw(integer(7));
  EXPECT_FALSE(ask(103));
  EXPECT_EQ(begun(), Ids{100});
}

TEST_F(PassivationTurnsTest, HangingServersLoseTheirTurns) {
  now_ += PassivationTurns::kLongestTurn;
  EXPECT_EQ(begun(), (Ids{100, 101, 102}));
  EXPECT_FALSE(turns_.has_waiting());
}

TEST_F(PassivationTurnsTest, AServerWaitsOnceAndOnlyUntilItWithdraws) {
  EXPECT_FALSE(ask(100));
  turns_.withdraw(integer(101));
  now_ += PassivationTurns::kLongestTurn;
  EXPECT_EQ(begun(), (Ids{100, 102}));
}

TEST_F(PassivationTurnsTest, EachActivationLetsOneMoreBegin) {
  turns_.note_activation();
  turns_.note_activation();
  EXPECT_EQ(begun(), (Ids{100, 101}));
}

}  // namespace
}  // namespace supervisorring
