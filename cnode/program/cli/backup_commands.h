// `ringnode backup` and `restore`: the dynamic children and the checkpoints of a running cluster.
#pragma once

#include "program/cli/admin_client.h"
#include "program/cli/admin_commands.h"

namespace supervisorring {

enum class Overwrite : bool { no, yes };

ExitStatus backup(const AdminOptions&, const std::string& path, std::ostream& out,
                  std::ostream& errors);
// Checks the whole file before it changes anything.
ExitStatus restore(const AdminOptions&, const std::string& path, Overwrite, std::ostream& out,
                   std::ostream& errors);
// Returns when the children whose states were replaced have ended. Throws admin::Refusal.
void restart_stale_children(const AdminOptions&, EiClient, std::ostream& out);

}  // namespace supervisorring
