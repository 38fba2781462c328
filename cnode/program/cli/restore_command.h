// `ringnode restore`. docs/internals/backups.md has its steps.
#pragma once

#include <iosfwd>
#include <optional>
#include <string>

#include "program/cli/admin_commands.h"

namespace supervisorring {

struct RestoreOptions {
  AdminOptions node;
  std::string path;
  std::optional<std::string> supervisor, id;  // Everything else is left alone.
  std::optional<std::string> new_name;        // It needs a supervisor, and excludes an id.
  bool overwrite = false;
  bool exact = false;  // It overwrites, and also removes what the backup lacks.
  bool paused = false;
};

// Checks the whole file before it changes anything.
ExitStatus restore(const RestoreOptions&, std::ostream& out, std::ostream& errors);

}  // namespace supervisorring
