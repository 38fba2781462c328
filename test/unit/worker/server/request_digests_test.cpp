#include "worker/server/request_digests.h"

#include <gtest/gtest.h>

#include "supervisorring/external_format.h"

namespace supervisorring::server {
namespace {

// The tests are built with libstdc++, as release 0.6 was.
Bytes released_hash_of(const Term& term) {
  const std::size_t hash = std::hash<Bytes>()(external_form(term));
  return {reinterpret_cast<const char*>(&hash), 4};
}

TEST(RequestDigests, EqualThoseThatEarlierReleasesSaved) {
  const Term key = tuple(atom("key"), binary("order-17"));
  for (Bytes text; text.size() < 40; text.push_back(static_cast<char>(text.size() * 37))) {
    const Term request = binary(text);
    EXPECT_EQ(digest_of(key, request), released_hash_of(key) + released_hash_of(request));
  }
}

}  // namespace
}  // namespace supervisorring::server
