// The commands of ringnode that read saved states through any member: list and show.
#pragma once

#include <iosfwd>
#include <string>

#include "program/cli/admin_commands.h"

namespace supervisorring {

// `supervisor` and `id` are as `explain` takes them. Neither command activates a server.
ExitStatus list_states(const AdminOptions&, const std::string& supervisor, std::ostream& out,
                       std::ostream& errors);
ExitStatus show_state(const AdminOptions&, const std::string& supervisor, const std::string& id,
                      std::ostream& out, std::ostream& errors);

}  // namespace supervisorring
