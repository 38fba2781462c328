// The commands of ringnode that change one child: terminate, restart and delete.
#pragma once

#include <cstdint>

#include "program/cli/admin_commands.h"

namespace supervisorring {

// `remove` terminates the child, and then deletes it.
enum class ChildCommand : std::uint8_t { terminate, restart, remove };

// `supervisor` and `id` are as `explain` takes them.
ExitStatus change_child(const AdminOptions&, ChildCommand, const std::string& supervisor,
                        const std::string& id, std::ostream& out, std::ostream& errors);

}  // namespace supervisorring
