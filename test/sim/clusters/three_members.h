// Three members of a ring in the simulator, that know each other when a test begins.
#pragma once

#include <gtest/gtest.h>

#include "sim_cluster.h"

namespace supervisorring::sim {

class ThreeMembers : public testing::Test {
 protected:
  static constexpr const char *kN1 = "n1@h1", *kN2 = "n2@h2", *kN3 = "n3@h3";

  explicit ThreeMembers(const SimClusterOptions& options) : cluster(options) {}

  void SetUp() override {
    cluster.start(kN1);
    cluster.start(kN2, kN1);
    cluster.start(kN3, kN1);
    cluster.advance(std::chrono::seconds(5));
  }
  SimCluster cluster;
};

}  // namespace supervisorring::sim
