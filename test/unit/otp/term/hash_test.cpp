// Term::hash() against those who choose the terms.
#include <gtest/gtest.h>

#include <cstring>
#include <set>

#include "supervisorring/term.h"

namespace supervisorring {
namespace {

constexpr std::uint64_t kFactor = 0x9E3779B97F4A7C15;

constexpr std::uint64_t inverse_of(std::uint64_t odd) {
  std::uint64_t inverse = odd;
  for (int i = 0; i < 5; ++i) inverse *= 2 - odd * inverse;
  return inverse;
}

// What every program did before it had a seed of its own.
std::uint64_t old_mixed(std::uint64_t hash, std::uint64_t word) {
  hash = (hash ^ word) * kFactor;
  return hash ^ (hash >> 32);
}
std::uint64_t old_atom_hash(std::string_view eight_bytes) {
  std::uint64_t hash = 8 * kFactor, word = 0;
  std::memcpy(&word, eight_bytes.data(), 8);
  for (const std::uint64_t each : {word, std::uint64_t{0}}) {
    hash = (hash ^ each) * kFactor;
    hash ^= hash >> 29;
  }
  return hash ^ (hash >> 32);
}

// A peer linked 40,000 pids that it had made to have one hash, and the node stood still for 25 s.
TEST(TermHash, PidsMadeToMeetUnderTheOldHashDoNotMeet) {
  constexpr std::uint64_t kCount = 40'000, kInverse = inverse_of(kFactor);
  static_assert(kFactor * kInverse == 1);
  std::uint64_t before = 0x51ED270B9F3C1A77;
  for (const TermType type : {TermType::pid, TermType::atom})
    before = old_mixed(before, static_cast<std::uint64_t>(type));
  before = old_mixed(old_mixed(before, old_atom_hash("peer@hst")), 7);
  std::set<std::uint64_t> old_places, places;
  for (std::uint64_t i = 0; i < kCount; ++i) {
    const std::uint64_t hash = kInverse * (std::uint64_t{77} << 32 | i);
    const std::uint64_t word = (hash ^ (hash >> 32)) * kInverse ^ before;
    const Term pid = Term::pid(atom("peer@hst"), static_cast<std::uint32_t>(word),
                               static_cast<std::uint32_t>(word >> 32), 7);
    old_places.insert(old_mixed(before, word) * kFactor >> 32);
    places.insert(pid.hash() * kFactor >> 32);  // as HashIndex
  }
  EXPECT_EQ(old_places.size(), 1u);
  EXPECT_GT(places.size(), kCount - 10);
}

// With a seed alone, two words that differ in their first bits led to one difference, whatever the
// seed: one more word made up for it.
TEST(TermHash, NoDifferenceOfTwoWordsIsTheSameEverywhere) {
  constexpr std::int64_t kFirstBit = INT64_MIN;
  std::set<std::uint64_t> differences;
  for (std::int64_t i = 0; i < 1'000; ++i)
    differences.insert(tuple(integer(i)).hash() ^ tuple(integer(i ^ kFirstBit)).hash());
  EXPECT_GT(differences.size(), 10u);
}

}  // namespace
}  // namespace supervisorring
