// The commands of ringnode that read saved states through any member: list, show and export.
#pragma once

#include <string>

#include "program/cli/admin_client.h"

namespace supervisorring {

// `supervisor` and `id` are as `explain` takes them. No command activates a server.
void list_states(const AdminOptions&, const std::string& supervisor);
void show_state(const AdminOptions&, const std::string& supervisor, const std::string& id);
// Writes one line of JSON for each state. One that cannot be read is reported, and fails the
// command after the others have been written.
void export_states(const AdminOptions&, const std::string& supervisor, const std::string& path);

}  // namespace supervisorring
