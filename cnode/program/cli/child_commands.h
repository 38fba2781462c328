// The commands of ringnode that change one child: terminate, restart and delete.
#pragma once

#include <cstdint>

#include "program/cli/admin_client.h"

namespace supervisorring {

// `remove` terminates the child, and then deletes it.
enum class ChildCommand : std::uint8_t { terminate, restart, remove };

// `supervisor` and `id` are as `explain` takes them.
void change_child(const AdminOptions&, ChildCommand, const std::string& supervisor,
                  const std::string& id);

// Terminates and deletes a dynamic child, also if no member runs its supervisor. Throws
// admin::Refusal.
void remove_stored_child(AdminClient&, const Term& supervisor, const Term& id);

}  // namespace supervisorring
