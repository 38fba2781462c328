// SyncPoint: the writes that a member's embedded store had at one moment (Stores::begin_sync).
#pragma once

#include <cstdint>

#include "storage/embedded/clock.h"

namespace supervisorring {

struct SyncPoint {
  store::Clock checkpoints;
  std::int64_t specs;
};

}  // namespace supervisorring
