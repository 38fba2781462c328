// The seed: what Term::hash() begins with and multiplies by.
//
// It is another one in each run. Otherwise a peer could send terms that all have one hash, which
// makes a table of them take quadratic time.
#pragma once

#include <cstdint>

namespace supervisorring {

// Returns a random number. A program whose runs are to be alike (simulator, tests) defines this
// function itself.
std::uint64_t choose_hash_seed();

namespace detail {

// Advances the state, and returns the next random number.
inline std::uint64_t splitmix64(std::uint64_t& state) {
  std::uint64_t z = state += 0x9E3779B97F4A7C15ull;
  z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9ull;
  z = (z ^ (z >> 27)) * 0x94D049BB133111EBull;
  return z ^ (z >> 31);
}

extern constinit std::uint64_t hash_factor;  // odd
// Sets hash_factor, and returns what hashes begin with.
std::uint64_t seed_hashes();

// Every hash begins with this call. Constants of any source file need the seed, and Mach-O cannot
// order their initialization, so it is made on first use.
inline std::uint64_t hash_start() noexcept {
  static const std::uint64_t kStart = seed_hashes();
  return kStart;
}

// Both halves of the product count. Two words that differ give a difference that depends on the
// factor, so nobody can choose them to meet without knowing it.
inline std::uint64_t mixed(std::uint64_t hash, std::uint64_t word) noexcept {
  __extension__ using Wide = unsigned __int128;
  const Wide product = static_cast<Wide>(hash ^ word) * hash_factor;
  return static_cast<std::uint64_t>(product) ^ static_cast<std::uint64_t>(product >> 64);
}

}  // namespace detail
}  // namespace supervisorring
