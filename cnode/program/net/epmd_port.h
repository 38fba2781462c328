// The port of epmd, found as every Erlang program finds it: as given, else ERL_EPMD_PORT, else
// 4369.
#pragma once

#include <cstdint>

#include "supervisorring/result.h"

namespace supervisorring {

Result<std::uint16_t> epmd_port(std::uint16_t given);

}  // namespace supervisorring
