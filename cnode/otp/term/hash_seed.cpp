#include "otp/term/hash_seed.h"

#include <random>

[[gnu::weak]] std::uint64_t supervisorring::choose_hash_seed() {
  std::random_device random;  // of the system
  return std::uint64_t{random()} << 32 | random();
}

namespace supervisorring::detail {
namespace {

// splitmix64
std::uint64_t next(std::uint64_t& state) {
  std::uint64_t z = state += 0x9E3779B97F4A7C15ull;
  z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9ull;
  z = (z ^ (z >> 27)) * 0x94D049BB133111EBull;
  return z ^ (z >> 31);
}

}  // namespace

constinit std::uint64_t hash_factor = 0;

std::uint64_t seed_hashes() {
  std::uint64_t state = choose_hash_seed();
  const std::uint64_t start = next(state);
  hash_factor = next(state) | 1;
  return start;
}

}  // namespace supervisorring::detail
