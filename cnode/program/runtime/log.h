// The log: lines on stderr with time and level.
//
// A thread of its own writes them, so a terminal or pipe that nobody reads never holds up the node.
// When too many lines wait, the oldest are lost.
#pragma once

#include <string>

#include "otp/node/effect.h"
#include "supervisorring/result.h"

namespace supervisorring {

// debug, info, notice, warning, error
Result<LogLevel> parse_log_level(const std::string& text);

// Lines below `level` are dropped. May be called again.
void start_log(LogLevel level);
void write_log(LogLevel level, const std::string& text);
// Waits for what is queued. After it, lines are dropped until start_log().
void stop_log();

}  // namespace supervisorring
