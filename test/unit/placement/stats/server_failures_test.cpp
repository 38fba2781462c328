#include "placement/stats/server_failures.h"

#include <gtest/gtest.h>

namespace supervisorring {
namespace {

class ServerFailuresTest : public ::testing::Test {
 protected:
  std::int64_t failing() const { return Term::map(failures.figures(now)).at("failing").to_int64(); }
  void crash(int ids, std::uint64_t count, std::uint64_t served) {
    for (int id = 1; id <= ids; ++id) failures.crashed(integer(id), {count, served, "oops"}, now);
  }

  ServerFailures failures;
  Instant now = Instant{} + std::chrono::hours(1);
};

TEST_F(ServerFailuresTest, AFailedActivationCountsUntilOneSucceedsOrAMinuteHasPassed) {
  for (const int id : {1, 2}) failures.cannot_activate(integer(id), "bad_state", now);
  EXPECT_EQ(failures.take_warning(now), "the servers 2, 1 cannot activate: bad_state");
  EXPECT_EQ(failures.take_warning(now), std::nullopt);
  failures.activated(integer(1), now);
  EXPECT_EQ(failing(), 1);
  EXPECT_EQ(failures.failure_of(integer(2), now), "it cannot activate: bad_state");
  now += ServerFailures::kRemembered;
  EXPECT_EQ(failing(), 0);
  EXPECT_EQ(failures.failure_of(integer(2), now), "");
}

TEST_F(ServerFailuresTest, CrashesCountOnlyAcrossSeveralIds) {
  crash(2, 1'000, 0);
  EXPECT_EQ(failing(), 0);
  crash(3, 1, 0);
  EXPECT_EQ(failing(), 3);
  now += ServerFailures::kRemembered;
  EXPECT_EQ(failing(), 0);
}

TEST_F(ServerFailuresTest, RareCrashesAmongReadsDoNotCount) {
  crash(20, 1, 1'000'000);
  EXPECT_EQ(failing(), 0);
  crash(20, 10, 0);
  EXPECT_EQ(failing(), 20);
}

TEST_F(ServerFailuresTest, RareCrashesBesideTheSavesOfOthersDoNotCount) {
  for (int i = 0; i < 1'000; ++i) failures.saved(atom("other"), now);
  crash(20, 1, 0);
  EXPECT_EQ(failing(), 0);
}

TEST_F(ServerFailuresTest, OneServerThatOnlyCrashesCountsAfterTenSeconds) {
  for (int second = 0; second <= 10; ++second, now += std::chrono::seconds(1)) {
    EXPECT_EQ(failing(), 0);
    crash(1, 1, 0);
  }
  EXPECT_EQ(failing(), 1);
  crash(1, 1, 1);
  EXPECT_EQ(failing(), 0);
}

TEST_F(ServerFailuresTest, AFewMalformedIdsDoNotCount) {
  for (int id = 1; id <= 10; ++id) {
    EXPECT_EQ(failing(), 0);
    failures.cannot_initialize(integer(id), "function_clause", now);
  }
  EXPECT_EQ(failing(), 10);
}

TEST_F(ServerFailuresTest, TimeoutsCountWhileTheyLastAndAreNotRare) {
  int id = 0;
  const auto is_failing_after = [&](int seconds, std::uint64_t timeouts, std::uint64_t answers) {
    for (; seconds > 0; --seconds, now += std::chrono::seconds(1)) {
      if (timeouts > 0) failures.calls_failed(integer(++id), atom("timeout"), timeouts, now);
      failures.calls_answered(answers, now);
    }
    return failures.failing_work(now).size() > 0;
  };
  EXPECT_FALSE(is_failing_after(3'600, 1, 100));
  EXPECT_FALSE(is_failing_after(9, 500, 0));
  EXPECT_TRUE(is_failing_after(600, 30, 70));
  EXPECT_FALSE(is_failing_after(60, 1, 100));
  EXPECT_TRUE(is_failing_after(11, 1, 0));
  EXPECT_FALSE(is_failing_after(12, 0, 0));
}

TEST_F(ServerFailuresTest, OneIdThatCannotSaveCountsAmongManyThatCan) {
  for (int attempt = 0; attempt < 3; ++attempt, now += std::chrono::seconds(5)) {
    failures.not_saved(integer(1), "store_unavailable", 1, now);
    for (int i = 0; i < 1'000; ++i) failures.saved(integer(2), now);
  }
  EXPECT_EQ(failures.take_warning(now), "id 1 cannot save: store_unavailable");
  failures.saved(integer(1), now);
  EXPECT_EQ(failures.failing_work(now).size(), 0U);
}

TEST_F(ServerFailuresTest, TheNumberOfIdsIsBounded) {
  crash(5'000, 1, 0);
  EXPECT_EQ(failing(), static_cast<std::int64_t>(FailureStreaks::kMaxIds));
}

}  // namespace
}  // namespace supervisorring
