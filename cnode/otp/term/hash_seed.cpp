#include "otp/term/hash_seed.h"

#include <random>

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

HashSeed::HashSeed() {
  if (fixed_hash_seed != nullptr) {
    std::uint64_t state = fixed_hash_seed();
    start = next(state);
    factor = next(state);
  } else {
    std::random_device random;  // of the system
    start = std::uint64_t{random()} << 32 | random();
    factor = std::uint64_t{random()} << 32 | random();
  }
  factor |= 1;
}

// Constants made of Terms have the usual priority, which comes later.
[[gnu::init_priority(101)]] const HashSeed hash_seed;

}  // namespace supervisorring::detail
