// Whether others may change a file that this program believes.
#pragma once

#include <sys/stat.h>

#include <optional>
#include <string>

namespace supervisorring {

// Who may, besides this user and root: "everybody may write it (mode 0777): chmod go-w PATH". A
// group counts unless this user is in it. Root may use what belongs to another user: whoever
// starts a program as root has chosen it.
std::optional<std::string> who_else_writes(const struct stat& status, const std::string& path);

}  // namespace supervisorring
