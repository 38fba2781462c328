// Looks a host up within a time limit, for commands.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "supervisorring/result.h"

namespace supervisorring {

// Returns the host's addresses as text, in the order in which to try them. The system's resolver
// cannot be interrupted, so a look-up that exceeds the limit goes on in a thread of its own.
Result<std::vector<std::string>> look_up_host(const std::string& host,
                                              std::chrono::milliseconds timeout);

}  // namespace supervisorring
