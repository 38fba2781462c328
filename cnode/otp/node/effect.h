// Effects: everything that a node wants done outside of itself.
//
// The driver performs the effects of one step in the order given. Nothing else leaves the node.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

// Odd where the node opened it, even where the driver accepted it. Never used again.
using ConnectionId = std::uint64_t;

// Open a TCP connection; answered by connection_opened or connection_failed.
struct OpenConnection {
  ConnectionId id;
  std::string host;
  std::uint16_t port;
  bool to_epmd = false;  // not to a node
};
// The link to the BEAM beside which the program runs. It is open from the start and never closed.
inline constexpr ConnectionId kPortConnection = 0;
// One step has at most one of these for a connection.
struct SendBytes {
  ConnectionId id;
  Bytes bytes;
};
// Close when all SendBytes before it have been written. Nothing answers it.
struct CloseConnection {
  ConnectionId id;
};
// Stop reading from a connection, or go on.
struct PauseReading {
  ConnectionId id;
  bool paused;
};
// On disk before any SendBytes that follows is sent.
struct PersistFile {
  std::string name;
  Bytes content;
};
struct RemoveFile {
  std::string name;
};
enum class LogLevel { debug, info, notice, warning, error };
struct LogLine {
  LogLevel level;
  std::string text;
};
// The last effect: write what was sent, close everything, end the program with `status`.
struct HaltNode {
  int status;
  std::string why;
};

using Effect = std::variant<OpenConnection, SendBytes, CloseConnection, PauseReading, PersistFile,
                            RemoveFile, LogLine, HaltNode>;
using Effects = std::vector<Effect>;

}  // namespace supervisorring
