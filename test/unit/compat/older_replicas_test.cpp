#include "compat/older_replicas.h"

#include <gtest/gtest.h>

namespace supervisorring::compat {
namespace {

// After an upgrade under new node names, timers and messages were refused until the next deploy.
TEST(OlderReplicas, OnlyOneThatHasLeftAndStaysAwayIsForgotten) {
  const Term replaced = atom("a@h"), restarted = atom("b@h"), cut_off = atom("c@h");
  const auto has_left = [&](const Term& node) { return node != cut_off; };
  OlderReplicas older;
  for (const Term& node : {replaced, restarted, cut_off}) older.insert(node);
  older.sweep(Instant{}, has_left);
  older.insert(restarted);
  older.sweep(Instant{} + OlderReplicas::kLongestRestart / 2, has_left);
  EXPECT_TRUE(older.contains(replaced));
  older.sweep(Instant{} + OlderReplicas::kLongestRestart, has_left);
  EXPECT_FALSE(older.contains(replaced));
  EXPECT_TRUE(older.contains(restarted));
  EXPECT_TRUE(older.contains(cut_off));
}

}  // namespace
}  // namespace supervisorring::compat
