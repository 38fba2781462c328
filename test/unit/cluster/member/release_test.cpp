#include "cluster/member/release.h"

#include <gtest/gtest.h>

#include "supervisorring/version.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace {

TEST(ReleaseNumber, IsThatOfTheApplication) {
  EXPECT_TRUE(std::string(kVersion).starts_with(to_text(kThisRelease) + "."));
}

TEST(ReleaseNumber, OnlyTheLastReleaseAndLaterOnesArePeers) {
  EXPECT_EQ(release_in(Term::map({{atom("release"), to_term(kThisRelease)}})), kThisRelease);
  EXPECT_GE(release_in(test::T("#{release => {1, 0}}")), kOldestPeer);
  EXPECT_EQ(release_in(test::T("#{release => {0, 10}}")), kOldestPeer);
  EXPECT_LT(release_in(test::T("#{setting => none, pieces => true}")), kOldestPeer);
  EXPECT_LT(release_in(test::T("#{release => soon}")), kOldestPeer);
}

}  // namespace
}  // namespace supervisorring
