// `ringnode backup`, which writes the dynamic children and the checkpoints of a running cluster,
// and `pause` and `resume`, which stop and start its timers and messages.
#pragma once

#include "program/cli/admin_client.h"
#include "program/cli/admin_commands.h"

namespace supervisorring {

struct BackupOptions {
  AdminOptions node;
  std::string path;
  bool strict = true;  // A backup that should not take the place of an earlier one fails.
};

ExitStatus backup(const BackupOptions&, std::ostream& out, std::ostream& errors);
ExitStatus pause_deliveries(const AdminOptions&, std::ostream& out, std::ostream& errors);
ExitStatus resume_deliveries(const AdminOptions&, std::ostream& out, std::ostream& errors);

bool is_child_record(const Term& record);
void warn_of_backup_kind(const std::string& path, const Term& kind, std::ostream& errors);

}  // namespace supervisorring
