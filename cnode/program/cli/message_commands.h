// `ringnode messages`: lists saved timers and messages, and retries or drops them.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>

#include "program/cli/admin_commands.h"

namespace supervisorring {

struct MessageOptions {
  AdminOptions node;
  std::string supervisor;
  std::optional<std::string> id;  // nullopt: the dead and overdue ones of all servers
  std::optional<std::int64_t> retry, drop;
  bool retry_dead = false, drop_dead = false, drop_all = false;
};

ExitStatus messages_command(const MessageOptions&, std::ostream& out, std::ostream& errors);

}  // namespace supervisorring
