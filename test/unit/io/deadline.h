// How long the tests of real sockets and processes wait. test/README.md explains the two kinds.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>

namespace supervisorring::testing {

// What has not happened by then will not happen, on a machine of any speed.
inline constexpr std::chrono::seconds kDeadline{120};

// A promised time holds only on a machine that does nothing else, which TIMED=1 declares.
inline void expect_within(std::chrono::seconds promised,
                          std::chrono::steady_clock::time_point since) {
  const bool is_timed = std::getenv("TIMED") != nullptr;
  EXPECT_LT(std::chrono::steady_clock::now() - since, is_timed ? promised : kDeadline);
}

}  // namespace supervisorring::testing
