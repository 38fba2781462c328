// The commands of ringnode that read saved states through any member: list, show and export.
#pragma once

#include <iosfwd>
#include <string>

#include "program/cli/admin_commands.h"

namespace supervisorring {

// `supervisor` and `id` are as `explain` takes them. No command activates a server.
ExitStatus list_states(const AdminOptions&, const std::string& supervisor, std::ostream& out,
                       std::ostream& errors);
ExitStatus show_state(const AdminOptions&, const std::string& supervisor, const std::string& id,
                      std::ostream& out, std::ostream& errors);
// Writes one line of JSON for each state. One that cannot be read is reported, and fails the
// command after the others have been written.
ExitStatus export_states(const AdminOptions&, const std::string& supervisor,
                         const std::string& path, std::ostream& out, std::ostream& errors);

}  // namespace supervisorring
