// The direct path against the codecs. DIRECT_SEEDS sets the number of seeds.
#include <gtest/gtest.h>

#include <cstdlib>

#include "both_paths.h"
#include "otp/term/extent.h"

namespace supervisorring::both_paths {
namespace {

std::uint64_t seed_count() {
  const char* const given = std::getenv("DIRECT_SEEDS");
  return given != nullptr ? std::stoull(given) : 200;
}

// Reverses maps, drops or adds a key, and puts other terms in the place of some.
Term varied(const Term& term, std::mt19937_64& random) {
  if (random() % 30 == 0) {
    const std::array others{atom("nil"), atom("undefined"), integer(1), Term(), Term::map({})};
    return others.at(random() % others.size());
  }
  if (term.is_map()) {
    std::vector<Term::Pair> pairs;
    for (const auto& [key, value] : term.pairs())
      if (random() % 20 != 0) pairs.emplace(pairs.begin(), key, varied(value, random));
    if (random() % 10 == 0) pairs.emplace_back(atom("other"), integer(1));
    return Term::map_as_received(std::move(pairs));
  }
  if (!term.is_tuple() && !term.is_proper_list()) return term;

  std::vector<Term> elements;
  for (const Term& each : term.elements()) elements.push_back(varied(each, random));
  return term.is_tuple() ? Term::tuple(std::move(elements)) : Term::list(std::move(elements));
}

Bytes damaged(Bytes bytes, std::mt19937_64& random) {
  const std::size_t at = random() % bytes.size();
  switch (random() % 4) {
    case 0: return bytes.substr(0, at);
    case 1: return bytes.insert(at, bytes.substr(random() % bytes.size(), random() % 16));
    case 2: ++bytes[at]; return bytes;
    default: bytes[at] = static_cast<char>(random()); return bytes;
  }
}

TEST(DirectCodec, AgreesWithTheCodecsOnRandomTypesValuesAndDamage) {
  for (std::size_t type = 0; type < kTypes; ++type) {
    const Checks checks = checks_of_type(type);
    for (std::uint64_t seed = 1; seed <= seed_count(); ++seed) {
      const Term term = checks.make(seed);
      SCOPED_TRACE("type " + std::to_string(type) + ", seed " + std::to_string(seed));
      ASSERT_STREQ(checks.writing(seed), nullptr);

      std::mt19937_64 random(seed);
      for (const Bytes& bytes : {external_form(term), external_form(varied(term, random)),
                                 external_form(term, AtomEncoding::minor_version_1)})
        ASSERT_STREQ(checks.reading(bytes, MayDecline::no), nullptr);
      for (int round = 0; round < 10; ++round)
        ASSERT_STREQ(checks.reading(damaged(external_form(term), random), MayDecline::yes),
                     nullptr);
    }
  }
}

TEST(DirectCodec, WritesTheLongestListOfBytesAsOTPDoes) {
  for (const std::size_t length : {65'535U, 65'536U})
    EXPECT_STREQ(check_writing(std::vector<std::uint8_t>(length, 7), MayDecline::no), nullptr);
}

Tree tree_of_depth(int depth) {
  Tree tree;
  for (; depth > 0; --depth) {
    Tree parent;
    parent.children.push_back(std::move(tree));
    tree = std::move(parent);
  }
  return tree;
}

Term nested(std::size_t depth) {
  Term term;
  for (; depth > 0; --depth) term = tuple(std::move(term));
  return term;
}

TEST(DirectCodec, HasTheLimitsOfAConnection) {
  EXPECT_STREQ(
      check_reading<Tree>(external_form(tuple(as_term(tree_of_depth(50)))), MayDecline::no),
      nullptr);
  EXPECT_TRUE(read<std::vector<Term>>(external_form(tuple(list({nested(kMaxSharedDepth)})))));
  EXPECT_FALSE(read<std::vector<Term>>(external_form(tuple(list({nested(kMaxTermDepth - 1)})))));

  // One list announces more elements than it has, and the other has more than the limit.
  EXPECT_FALSE(read<std::vector<Tree>>("\x83h\x01l\xFF\xFF\xFF\xFFj"));
  const Bytes head("\x83h\x01l\0\x80\0\0", 8);
  EXPECT_FALSE(read<std::vector<Term>>(head + Bytes((8U << 20) + 1, 'j')));

  using Counts = std::map<int, int>;
  EXPECT_TRUE(read<Counts>(Bytes("\x83h\x01t\0\0\0\2a\1a\1a\2a\1", 16)));
  EXPECT_FALSE(read<Counts>(Bytes("\x83h\x01t\0\0\0\2a\1a\1a\1a\1", 16))) << "equal keys";
}

TEST(DirectCodec, DeclinesWhatHasNoTermOrSomeMemberCannotDecode) {
  using enum detail::Purpose;
  EXPECT_FALSE(written<reply>(std::vector{1.0, std::numeric_limits<double>::infinity()}));
  EXPECT_FALSE(written<reply>(std::vector{static_cast<random_values::Odd>(9)}));
  EXPECT_FALSE(written<reply>(std::vector{nested(kMaxSharedDepth)}));
  EXPECT_FALSE(written<reply>(std::vector{Term::big(false, Bytes(kMaxIntegerBytes + 1, 1))}));
}

}  // namespace
}  // namespace supervisorring::both_paths
