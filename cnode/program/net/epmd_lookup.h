// Finds a node through its host's epmd. The look-ups wait for their answer, and are for commands.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "supervisorring/result.h"

namespace supervisorring {

// Returns the host's addresses as text, in the order in which to try them. The system's resolver
// cannot be interrupted, so a look-up that exceeds the limit goes on in a thread of its own.
Result<std::vector<std::string>> look_up_host(const std::string& host,
                                              std::chrono::milliseconds timeout);

// Finds the port as every Erlang program does: as given, else ERL_EPMD_PORT, else 4369.
Result<std::uint16_t> epmd_port(std::uint16_t given);

// Returns the port of the node, or 0 if the epmd does not know it. It asks at the first of the
// addresses that accepts. The error says why no epmd answers.
Result<std::uint16_t> look_up_node_port(const std::vector<std::string>& addresses,
                                        std::uint16_t port, const std::string& alive,
                                        std::chrono::milliseconds timeout);

}  // namespace supervisorring
