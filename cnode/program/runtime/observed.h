// What OTP's observer and Phoenix LiveDashboard ask the node that somebody chooses there.
//
// Both call functions of their own on it, with erpc or by spawning a process. A C node answers
// those for its memory, processes and uptime. It has no tables, ports or applications to show, and
// says so: where a question fails, observer closes or disconnects the nodes, and a page ends.
#pragma once

#include "otp/node/node.h"

namespace supervisorring {

// Processes that are shown, of as many as there are: the answer must not hold up the node.
inline constexpr std::size_t kMaxObserved = 10'000;

// Before the node starts.
void let_be_observed(Node&);

}  // namespace supervisorring
