// The arguments of an encoded call, behind a byte that selects their type.
//
// Beyond not crashing: the direct reader and writer agree with the codecs (both_paths.h).
#include "../../unit/worker/actor/both_paths.h"
#include "driver.h"

using namespace supervisorring;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const BytesView bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  const char* const broken =
      both_paths::checks_of_type(data[0]).reading(bytes, both_paths::MayDecline::yes);
  fuzz::hold(broken == nullptr, broken);
  return 0;
}

static std::vector<std::string> fuzz_seeds() {
  std::vector<std::string> seeds;
  for (std::size_t type = 0; type < both_paths::kTypes; ++type)
    for (std::uint64_t seed = 1; seed <= 8; ++seed)
      seeds.push_back(static_cast<char>(type) +
                      external_form(both_paths::checks_of_type(type).make(seed)));
  return seeds;
}

SUPERVISORRING_FUZZ_MAIN
