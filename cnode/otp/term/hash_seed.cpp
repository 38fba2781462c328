#include "otp/term/hash_seed.h"

#include <random>

[[gnu::weak]] std::uint64_t supervisorring::choose_hash_seed() {
  std::random_device random;  // of the system
  return std::uint64_t{random()} << 32 | random();
}

namespace supervisorring::detail {

constinit std::uint64_t hash_factor = 0;

std::uint64_t seed_hashes() {
  std::uint64_t state = choose_hash_seed();
  const std::uint64_t start = splitmix64(state);
  hash_factor = splitmix64(state) | 1;
  return start;
}

}  // namespace supervisorring::detail
