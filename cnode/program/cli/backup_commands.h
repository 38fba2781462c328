// `ringnode backup`, which writes the dynamic children and the checkpoints of a running cluster,
// `pause` and `resume`, which stop and start its timers and messages, and `displaced`.
#pragma once

#include <optional>
#include <string>

#include "program/cli/admin_client.h"

namespace supervisorring {

struct BackupOptions {
  AdminOptions node;
  std::string path;
  bool strict = true;  // A backup that should not take the place of an earlier one fails.
};

struct DisplacedOptions {
  AdminOptions node;
  std::optional<std::string> supervisor;  // nullopt: all children
  std::string id;
  bool swap = false, drop = false;
};

void backup(const BackupOptions&);
void pause_deliveries(const AdminOptions&);
void resume_deliveries(const AdminOptions&);
void displaced(const DisplacedOptions&);

bool is_child_record(const Term& record);
void warn_of_backup_kind(const std::string& path, const Term& kind);

}  // namespace supervisorring
