// HashSeed: what Term::hash() begins with and multiplies by.
//
// It is another one in each run. Otherwise a peer could send terms that all have one hash, which
// makes a table of them take quadratic time.
#pragma once

#include <cstdint>

namespace supervisorring {

// A program whose runs are to be alike (simulator, tests) defines this function.
[[gnu::weak]] std::uint64_t fixed_hash_seed();

namespace detail {

struct HashSeed {
  HashSeed();
  std::uint64_t start;
  std::uint64_t factor;  // odd
};
extern const HashSeed hash_seed;  // made before any Term

// Both halves of the product count. Two words that differ give a difference that depends on the
// factor, so nobody can choose them to meet without knowing it.
inline std::uint64_t mixed(std::uint64_t hash, std::uint64_t word) noexcept {
  __extension__ using Wide = unsigned __int128;
  const Wide product = static_cast<Wide>(hash ^ word) * hash_seed.factor;
  return static_cast<std::uint64_t>(product) ^ static_cast<std::uint64_t>(product >> 64);
}

}  // namespace detail
}  // namespace supervisorring
