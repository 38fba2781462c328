#include "cluster/member/store_result.h"

#include <gtest/gtest.h>

namespace supervisorring {

namespace {

TEST(StoreResults, HaveTheTermsThatChildrenAndOtherMembersKnow) {
  const std::pair<StoreResult, const char*> cases[] = {
      {StoreResult::ok(), "ok"},
      {StoreResult::ok(integer(1), atom("done")), "{ok, 1, done}"},
      {StoreError::superseded, "{error, superseded}"},
      {StoreError::no_quorum, "{error, no_quorum}"},
      {StoreError::store_unavailable, "{error, store_unavailable}"},
      {StoreError::not_replicated, "{error, not_replicated}"},
      {StoreError::deleted, "{error, deleted}"},
      {StoreError::running, "{error, running}"},
      {StoreError::member_restarted, "{error, member_restarted}"},
      {StoreResult::held_by("a@h"), "{error, {held_by, <<\"a@h\">>}}"},
      {StoreResult::permanent("no_quorum"), "{error, <<\"no_quorum\">>}"}};
  for (const auto& [result, text] : cases) {
    const Term term = parse_term(text).value();
    EXPECT_TRUE(result.to_term() == term) << text;
    EXPECT_TRUE(StoreResult::from_term(term).to_term() == term) << text;
    EXPECT_EQ(StoreResult::from_term(term).is_temporary(), result.is_temporary()) << text;
  }
}

TEST(StoreResults, NeitherASuccessNorDamageIsTemporary) {
  EXPECT_TRUE(StoreResult(StoreError::no_quorum).is_temporary());
  EXPECT_TRUE(StoreResult::held_by("a@h").is_temporary());
  EXPECT_FALSE(StoreResult::ok().is_temporary());
  EXPECT_FALSE(StoreResult::permanent("damaged").is_temporary());
}

}  // namespace

}  // namespace supervisorring
