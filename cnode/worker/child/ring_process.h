// What a node has to know of the processes that ring_process() makes (gen_serverring.h).
#pragma once

#include <string>

#include "supervisorring/term.h"

namespace supervisorring {

// Its answer is RingMember::status().
inline const Term kRingStatus = atom("supervisorring_status");
// In the node's data directory. What it holds is the process's first init argument.
std::string ring_file_name(const Term& name);

}  // namespace supervisorring
