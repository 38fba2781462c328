// `ringnode backup` and `restore`: the dynamic children and the checkpoints of a running cluster.
#pragma once

#include "program/cli/admin_commands.h"

namespace supervisorring {

enum class Overwrite : bool { no, yes };

ExitStatus backup(const AdminOptions&, const std::string& path, std::ostream& out,
                  std::ostream& errors);
// Checks the whole file before it changes anything.
ExitStatus restore(const AdminOptions&, const std::string& path, Overwrite, std::ostream& out,
                   std::ostream& errors);

}  // namespace supervisorring
