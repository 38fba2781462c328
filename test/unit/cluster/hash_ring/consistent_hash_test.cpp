#include <malloc.h>

#include "cluster/hash_ring/consistent_hash.h"
#include "ring_test_kit.h"

namespace supervisorring {
namespace {

using ring_test::T;
constexpr HashFormat kOtp25 = HashFormat::minor_version_1, kOtp26 = HashFormat::minor_version_2;

std::vector<Term> members_of(const nlohmann::json& names) {
  std::vector<Term> members;
  for (const auto& name : names) members.push_back(atom(name.get<std::string>()));
  return members;
}

std::string all_points(const Ring& ring) {
  std::string lines;
  for (std::size_t i = 0; i < ring.point_count(); ++i) {
    const auto point = ring.point(i);
    lines += ring_test::to_hex(point.digest) + ' ' + std::string(point.member.atom_name()) + '\n';
  }
  return lines;
}

bool has_several_atom_keys(const Term& term) {
  if (term.is_tuple() || term.is_list())
    return std::ranges::any_of(term.elements(), has_several_atom_keys);
  return term.is_map() &&
         (std::ranges::count_if(term.pairs(),
                                [](const auto& pair) { return pair.first.is_atom(); }) > 1 ||
          std::ranges::any_of(term.pairs(), has_several_atom_keys, &Term::Pair::second));
}

class ChashGolden : public ::testing::TestWithParam<const char*> {
 protected:
  nlohmann::json file_ = ring_test::golden(GetParam());
  HashFormat format_ = std::string(GetParam()) == "chash-otp25.json" ? kOtp25 : kOtp26;
};

TEST_P(ChashGolden, EveryKeyLiesWhereTheOriginalPutsItAndHasItsOwner) {
  int keys = 0;
  for (const auto& row : file_["rings"]) {
    const auto ring = Ring::make(members_of(row["nodes"]));
    for (const auto& key : row["keys"]) {
      const Term term = ring_test::golden_term(key["term"]);
      auto digest = key_digest(term, format_);
      // Structs and such of the OTP 27 file have their atom keys in the order of that VM.
      if (format_ == kOtp26 && has_several_atom_keys(term))
        digest = key_digest_as_written(term, format_);
      EXPECT_EQ(ring_test::to_hex(*digest), key["sha1"].get<std::string>()) << key["printed"];
      EXPECT_EQ(ring->owner(*digest).atom_name(), key["node"].get<std::string>()) << key["printed"];
      ++keys;
    }
  }
  EXPECT_EQ(keys, 1500);
}

TEST_P(ChashGolden, ThePointsAreTheOriginals) {
  for (const auto& row : file_["rings"]) {
    const auto ring = Ring::make(members_of(row["nodes"]));
    ASSERT_EQ(ring->point_count(), row["npoints"].get<std::size_t>());
    for (std::size_t i = 0; i < 5; ++i) {
      EXPECT_EQ(ring_test::to_hex(ring->point(i).digest),
                row["first5"][i]["hash"].get<std::string>());
      EXPECT_EQ(ring->point(i).member.atom_name(), row["first5"][i]["node"].get<std::string>());
      const auto last = ring->point(ring->point_count() - 5 + i);
      EXPECT_EQ(ring_test::to_hex(last.digest), row["last5"][i]["hash"].get<std::string>());
      EXPECT_EQ(last.member.atom_name(), row["last5"][i]["node"].get<std::string>());
    }
    EXPECT_EQ(ring_test::to_hex(sha1(all_points(*ring))), row["points_sha1"].get<std::string>());
  }
}

TEST_P(ChashGolden, ARingGrownOrShrunkByOneIsTheRingBuiltAtOnce) {
  const auto members = members_of(file_["rings"].back()["nodes"]);
  PointCache cache;
  auto grown = Ring::make({});
  for (const Term& member : members) grown = grown->with(member, &cache);
  EXPECT_EQ(all_points(*grown), all_points(*Ring::make(members)));
  auto shrunk = grown;
  for (std::size_t i = 0; i + 3 < members.size(); ++i) shrunk = shrunk->without(members[i]);
  EXPECT_EQ(all_points(*shrunk), all_points(*Ring::make(std::span(members).last(3), &cache)));
  for (const auto& key : file_["rings"][2]["keys"]) {
    const auto digest = key_digest(ring_test::golden_term(key["term"]), format_);
    if (!digest) continue;
    EXPECT_EQ(shrunk->owner(*digest), Ring::make(std::span(members).last(3))->owner(*digest));
  }
}

TEST_P(ChashGolden, EveryKeyGivenAsHexIsPlaced) {
  for (const auto& row : file_["rings"]) {
    const auto ring = Ring::make(members_of(row["nodes"]));
    for (const auto& key : row["keys"]) {
      const auto line =
          place_line(*ring, format_, std::nullopt, "0x" + key["term"].get<std::string>() + "\r");
      ASSERT_TRUE(line) << line.error();
      EXPECT_EQ(line->substr(0, line->find('\t')), key["node"].get<std::string>());
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Originals, ChashGolden,
                         ::testing::Values("chash-otp25.json", "chash-otp27.json"),
                         [](const auto& info) { return std::string(info.param).substr(6, 5); });

TEST(ConsistentHash, EqualPointsGoToTheMemberWhoseNameSortsFirst) {
  // "a@10.0.0.1" ++ "11" is "a@10.0.0.11" ++ "1".
  const Term first = atom("a@10.0.0.1"), second = atom("a@10.0.0.11");
  ASSERT_EQ(point_digest(first, 11), point_digest(second, 1));
  for (const auto& ring :
       {Ring::make(std::vector<Term>{second, first}), Ring::make({&second, 1})->with(first),
        Ring::make({&first, 1})->with(second)}) {
    EXPECT_EQ(ring->point_count(), 600u);
    EXPECT_EQ(ring->owner(point_digest(first, 11)), first);
    const auto shared = ring->members_that_share_a_point();
    ASSERT_EQ(shared.size(), 1u);
    EXPECT_EQ(shared[0], std::make_pair(first, second));
    EXPECT_EQ(ring->without(first)->owner(point_digest(first, 11)), second);
  }
  EXPECT_TRUE(Ring::make(std::vector<Term>{atom("a@h"), atom("b@h")})
                  ->members_that_share_a_point()
                  .empty());
}

TEST(ConsistentHash, AKeyOnAPointBelongsToItAndOneAboveTheLastPointWraps) {
  const auto ring = Ring::make(std::vector<Term>{atom("a@h"), atom("b@h"), atom("c@h")});
  for (std::size_t i = 0; i < ring->point_count(); ++i) {
    const auto point = ring->point(i);
    EXPECT_EQ(ring->owner(point.digest), point.member);
    Digest above = point.digest;
    if (++above[19] == 0) continue;
    EXPECT_EQ(ring->owner(above), ring->point((i + 1) % ring->point_count()).member);
    Digest below = point.digest;
    if (below[19]-- == 0) continue;
    EXPECT_EQ(ring->owner(below), point.member);
  }
}

TEST(ConsistentHash, AMemberWithTwoSeatsOwnsTwiceAsMuchAndOnlyThatMovesToIt) {
  const Term a = atom("a@h"), b = atom("b@h"), c = atom("c@h");
  const auto equal = Ring::make(std::vector<Term>{a, b, c}), two = equal->with(a);
  EXPECT_EQ(all_points(*two), all_points(*Ring::make(std::vector<Term>{a, b, a, c})));
  EXPECT_EQ(all_points(*two->without(a)), all_points(*equal));
  std::map<std::string, int> owned;
  int moved = 0;
  for (int i = 0; i < 10'000; ++i) {
    const Digest key = *child_digest(atom("Elixir.S"), integer(i), kOtp25);
    const Term& owner = two->owner(key);
    ++owned[std::string(owner.atom_name())];
    if (owner == equal->owner(key)) continue;
    ++moved;
    EXPECT_EQ(owner, a) << i;
  }
  EXPECT_NEAR(owned["a@h"], 5'000, 400);
  EXPECT_NEAR(owned["b@h"], 2'500, 400);
  EXPECT_NEAR(owned["c@h"], 2'500, 400);
  EXPECT_NEAR(moved, 1'667, 400);
}

// The index and a search through all points agree, however full its buckets are.
TEST(ConsistentHash, TheIndexFindsTheFirstPointThatIsNotBelow) {
  std::vector<Term> members;
  auto grown = Ring::make({});
  for (int size = 1; size <= 60; ++size) {
    members.push_back(atom("n" + std::to_string(size * 7919) + "@10.0.0." + std::to_string(size)));
    grown = grown->with(members.back());
    const auto built = Ring::make(members);
    std::vector<Digest> keys;
    for (std::uint32_t i = 0; i < 400; ++i)
      keys.push_back(key_digest(integer(size * 1000 + i), kOtp25).value());
    for (unsigned top = 0; top < 256; ++top) {
      keys.push_back(Digest{static_cast<unsigned char>(top)});
      Digest last;
      last.fill(0xff);
      last[0] = static_cast<unsigned char>(top);
      keys.push_back(last);
    }
    for (const Digest& key : keys) {
      std::size_t first = 0, above = built->point_count();
      while (first < above) {
        const std::size_t middle = (first + above) / 2;
        if (built->point(middle).digest < key) first = middle + 1;
        else above = middle;
      }
      const Term& owner = built->point(first % built->point_count()).member;
      ASSERT_EQ(built->owner(key), owner) << size << " members, key " << ring_test::to_hex(key);
      ASSERT_EQ(grown->owner(key), owner)
          << size << " members grown one by one, key " << ring_test::to_hex(key);
    }
  }
}

TEST(ConsistentHash, ADigestIsTheSameHoweverLongTheText) {
  // From `printf ... | sha1sum`.
  EXPECT_EQ(ring_test::to_hex(sha1("")), "da39a3ee5e6b4b0d3255bfef95601890afd80709");
  EXPECT_EQ(ring_test::to_hex(sha1(std::string(55, 'a'))),
            "c1c8bbdc22796e28c0e15163d20899b65621d65a");
  EXPECT_EQ(ring_test::to_hex(sha1(std::string(56, 'a'))),
            "c2db330f6083854c99d4b5bfb6e8f29f201be699");
}

TEST(ConsistentHash, AnEmptyRingOwnsNothing) {
  const auto owner = Ring::make({})->owner_of(atom("sup"), atom("id"), kOtp25);
  ASSERT_FALSE(owner);
  EXPECT_EQ(owner.error(), "nobody is up: the ring is empty");
}

TEST(ConsistentHash, OneMemberLeftOwnsEverything) {
  const auto ring = Ring::make(std::vector<Term>{atom("a@h"), atom("b@h")})->without(atom("a@h"));
  EXPECT_EQ(*ring->owner_of(atom("sup"), atom("id"), kOtp25), atom("b@h"));
  EXPECT_TRUE(ring->without(atom("b@h"))->empty());
  EXPECT_EQ(ring->without(atom("never@h"))->point_count(), 300u);
}

TEST(KeyDigest, TheKeyOfAChildIsTheTupleOfSupervisorAndId) {
  for (const HashFormat format : {kOtp25, kOtp26}) {
    for (const char* id : {"a", "{x, 1}", "[1,2,3]", "<<\"k\">>", "#{a => 1}", "-42.5"}) {
      EXPECT_EQ(*child_digest(atom("Elixir.MySup"), T(id), format),
                *key_digest(tuple(atom("Elixir.MySup"), T(id)), format))
          << id;
    }
  }
}

TEST(KeyDigest, MapsAreHashedInOtpsKeyOrderWhateverOrderTheyCameIn) {
  const Term received = Term::map_as_received({{atom("b"), integer(1)},
                                               {Term::real(1.0), integer(2)},
                                               {integer(7), integer(3)},
                                               {atom("a"), integer(4)}});
  const Term ordered = T("#{7 => 3, 1.0 => 2, a => 4, b => 1}");
  for (const HashFormat format : {kOtp25, kOtp26}) {
    EXPECT_EQ(*key_digest(received, format), sha1(external_form(ordered, format)));
    EXPECT_EQ(*key_digest(tuple(atom("x"), Term::list({received}, received)), format),
              sha1(external_form(tuple(atom("x"), Term::list({ordered}, ordered)), format)));
  }
}

TEST(KeyDigest, RefusesAMapOfMoreThan32Keys) {
  std::vector<Term::Pair> pairs;
  for (int i = 0; i < 33; ++i) pairs.emplace_back(integer(i), integer(i));
  const Term large = Term::map(pairs);
  pairs.pop_back();
  EXPECT_TRUE(key_digest(Term::map(pairs), kOtp26));
  for (const HashFormat format : {kOtp25, kOtp26}) {
    const auto digest = key_digest(tuple(atom("k"), Term::list({large})), format);
    ASSERT_FALSE(digest);
    EXPECT_NE(digest.error().find("cannot be placed: a map of more than 32 keys"),
              std::string::npos)
        << digest.error();
  }
}

TEST(KeyDigest, ADeeplyNestedKeyIsHashedAndADeeplyNestedMapRefused) {
  Term deep = integer(1), deep_map = T("#{}");
  for (int i = 0; i < 9'000; ++i) {
    deep = tuple(std::move(deep));
    deep_map = Term::list({std::move(deep_map)});
  }
  EXPECT_TRUE(key_digest(deep, kOtp25));
  EXPECT_FALSE(key_digest(deep_map, kOtp25));
}

TEST(Place, ALineOfTextGivesOwnerAndTerm) {
  const auto ring = Ring::make(std::vector<Term>{atom("a@h"), atom("b@h")});
  const auto line = place_line(*ring, kOtp25, atom("Elixir.MySup"), "  {c, 1}. ");
  ASSERT_TRUE(line) << line.error();
  EXPECT_EQ(*line,
            std::string(ring->owner_of(atom("Elixir.MySup"), T("{c,1}"), kOtp25)->atom_name()) +
                "\t{c,1}");
}

TEST(Place, RefusesALineThatIsNoTerm) {
  const auto ring = Ring::make(std::vector<Term>{atom("a@h")});
  for (const char* line : {"", "   ", "{a", "0x", "0x8", "0xzz", "0x83", "0x8361"})
    EXPECT_FALSE(place_line(*ring, kOtp25, std::nullopt, line)) << line;
}

// The heap grew by one index with each change of the ring: see
// cluster/hash_ring/aligned_allocator.h.
TEST(RingMemory, ANewRingReusesTheMemoryOfEarlierOnes) {
  std::vector<Term> members;
  for (int i = 0; i < 640; ++i) members.push_back(atom("n" + std::to_string(i) + "@h"));
  auto ring = Ring::make(members);
  std::vector<std::string> small_blocks;
  const std::size_t before = ::mallinfo2().arena;
  for (const Term& member : std::span(members).first(200)) {
    ring = ring->without(member);
    for (std::size_t size = 16; size < 128; size += 16) small_blocks.emplace_back(size, 'x');
  }
  EXPECT_LT(::mallinfo2().arena, before + (50 << 20));  // One ring takes 4 MB.
}

}  // namespace
}  // namespace supervisorring
