// Asks an epmd for a node and waits for the answer, for commands.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "supervisorring/result.h"

namespace supervisorring {

// Returns the port of the node, or 0 if the epmd does not know it. It asks at the first of the
// addresses (host_lookup.h) that accepts. The error says why no epmd answers.
Result<std::uint16_t> look_up_node_port(const std::vector<std::string>& addresses,
                                        std::uint16_t port, const std::string& alive,
                                        std::chrono::milliseconds timeout);

}  // namespace supervisorring
