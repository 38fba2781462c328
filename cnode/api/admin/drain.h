// supervisorring:drain/0,1 and undrain/0: the member hands its children over, and owns none until
// it is undrained (placement/owners/draining.h).
//
// drain([{rate, MovesASecond}]) answers at once: ok, or {error, Why} as Draining::drain() says.
#pragma once

#include "otp/node/node.h"
#include "placement/owners/draining.h"

namespace supervisorring {

void define_drain(Node&, Draining&);

}  // namespace supervisorring
