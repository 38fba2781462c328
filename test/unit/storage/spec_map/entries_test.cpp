#include "storage/spec_map/entries.h"

#include <gtest/gtest.h>

#include <random>
#include <unordered_map>

namespace supervisorring::replica {
namespace {

TEST(Entries, HoldWhatTheLibrarysMapHoldsOverRandomChanges) {
  std::mt19937 random(3);
  for (const unsigned kinds : {4u, 300u}) {
    Entries entries;
    std::unordered_map<Term, Versions> model;
    for (int step = 1; step < 3000; ++step) {
      const Term key = tuple(atom("sup"), integer(random() % kinds));
      Versions versions;
      for (unsigned i = random() % 3; i > 0; --i)
        versions.push_back({{i, step}, tuple(Term::binary("value"), integer(step))});
      entries.set(key, versions);
      if (versions.empty()) model.erase(key);
      else model[key] = versions;
      ASSERT_EQ(entries.size(), model.size());
      ASSERT_EQ(entries.find(key), versions);
    }
    for (const auto& [key, versions] : entries.all()) ASSERT_EQ(versions, model.at(key));
    for (const auto& [key, versions] : model) entries.set(key, {});
    EXPECT_EQ(entries.size(), 0u);
    EXPECT_EQ(entries.bytes(), 0u);
  }
}

// They are equal, whatever their order, and so are the keys.
TEST(Entries, FindAKeyWhoseMapsHaveAnotherOrder) {
  const Term::Pair one{integer(1), atom("a")}, two{integer(2), atom("b")};
  const Versions versions{{{1, 1}, atom("value")}};
  Entries entries;
  entries.set(Term::map_as_received({one, two}), versions);
  EXPECT_EQ(entries.find(Term::map_as_received({two, one})), versions);
}

}  // namespace
}  // namespace supervisorring::replica
