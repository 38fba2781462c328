#include "worker/server/request_digests.h"

#include <gtest/gtest.h>

#include "term_test_kit.h"

namespace supervisorring::server {
namespace {

// These are the first four bytes of each std::hash of libstdc++, which release 0.6 used.
constexpr std::string_view kHashOfKey = "0e1c38db";
constexpr std::string_view kHashesOfRequests =
    "adad4098b7cc5ed4161cd4aa5e4c8cf653c3018a7536a9fbcc48138e167603d65616e30e527efe3e"
    "9c1362ce7a027694dd0a9d613742e2d96768d25f0cf4538c98043dcafed0c6024fbe6df8f286fd5c"
    "7a16436d983e28f741474df8739b9383db4360460ac32a7662777876fdea425f98462e283fe1692a"
    "c0f32f28acf2431ce0192e4f6063dd3b5c3c67a318089b5ae83129adab6ca58d58570a903b569b2d";

TEST(RequestDigests, EqualThoseThatEarlierReleasesSaved) {
  const Term key = tuple(atom("key"), binary("order-17"));
  for (Bytes text; text.size() < 40; text.push_back(static_cast<char>(text.size() * 37))) {
    const Bytes of_request = test::from_hex(kHashesOfRequests).substr(4 * text.size(), 4);
    EXPECT_EQ(digest_of(key, binary(text)), test::from_hex(kHashOfKey) + of_request);
  }
}

}  // namespace
}  // namespace supervisorring::server
