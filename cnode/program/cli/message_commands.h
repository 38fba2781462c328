// `ringnode messages`: lists saved timers and messages, and retries or drops them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "program/cli/admin_client.h"

namespace supervisorring {

struct MessageOptions {
  AdminOptions node;
  std::string supervisor;
  std::optional<std::string> id;  // nullopt: the dead and overdue ones of all servers
  std::optional<std::int64_t> retry, drop;
  bool retry_dead = false, drop_dead = false, drop_all = false;
};

void messages_command(const MessageOptions&);

}  // namespace supervisorring
