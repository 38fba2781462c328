// The time of day for servers, their callers and the dispatcher, which is the ring's.
#pragma once

#include "otp/node/process.h"
#include "otp/node/ring_time.h"
#include "worker/server/server_protocol.h"

namespace supervisorring {

inline WallMs wall_ms(const ProcessContext& context) {
  return WallMs{} + context.ring_time()->at(context.time());
}

}  // namespace supervisorring
