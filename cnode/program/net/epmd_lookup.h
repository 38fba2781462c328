// Asks an epmd for a node and waits for the answer, for commands.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "supervisorring/result.h"

namespace supervisorring {

// Returns the port of the node, or 0 if the epmd at host:port does not know it. Error: no epmd
// answers there.
Result<std::uint16_t> look_up_node_port(const std::string& host, std::uint16_t port,
                                        const std::string& alive,
                                        std::chrono::milliseconds timeout);

}  // namespace supervisorring
