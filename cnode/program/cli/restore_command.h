// `ringnode restore`. It sends one member the requests of api/data/backup.h, and that member has
// the others take the steps of api/data/backup_steps.h:
//
//   1. The member sets the pause of api/data/delivery_pause.h, and after `pause` all members
//      abandon their deliveries.
//   2. With --exact, `stop_servers` and step 3 end all running handlers. The states are imported,
//      and then the child specs.
//   3. `settle` is repeated until a new view is active and no instance with a replaced state is
//      left.
//   4. With --exact, a list of the keys shows what the backup lacks. Such children are deleted.
//      Such states, also damaged ones, are overwritten by a version without a value, which fences
//      their holders, and step 3 is repeated.
//   5. `resume` follows, and the pause ends unless it is an operator's. `start` is repeated until
//      no child waits for its start.
//
// Without --overwrite, a record is skipped if the store has one under its key, unless that is a
// blank record (storage/interface/blank_record.h).
//
// Other servers do not wait while the rows of one are restored.
#pragma once

#include <optional>
#include <string>

#include "program/cli/admin_client.h"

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
void restore(const RestoreOptions&);

}  // namespace supervisorring
