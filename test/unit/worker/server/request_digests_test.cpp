#include "worker/server/request_digests.h"

#include <gtest/gtest.h>

#include "term_test_kit.h"

namespace supervisorring::server {
namespace {

const Term kKey = tuple(atom("key"), binary("order-17"));

// They are saved, so each platform has to give the low bytes of XXH3.
TEST(RequestDigests, AreTheSameOnAllPlatforms) {
  EXPECT_EQ(digest_of(kKey, atom("pay")), test::from_hex("e718c546e3e153ec"));
}

TEST(RequestDigests, OfRelease09DoNotMakeARetryAnotherRequest) {
  RequestTable table;
  add_digest(test::from_hex("0e1c38dbadad4098"), WallMs{1}, table);
  EXPECT_FALSE(has_other_digest(digest_of(kKey, binary("")), table));
}

}  // namespace
}  // namespace supervisorring::server
