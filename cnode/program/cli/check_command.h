// ringnode check: loads the stored states of a supervisor into C++ classes, in this program. It
// only reads from the cluster, and activates nothing there.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "program/cli/admin_commands.h"

namespace supervisorring {

struct CheckOptions {
  AdminOptions node;
  std::string supervisor;
  std::vector<std::string> workers;
};

// Prints a line for each state that would be refused, and then returns ExitStatus::bad_input.
ExitStatus check_states(const CheckOptions&, std::ostream& out, std::ostream& errors);

// `ringnode workers` loads the files, and prints each registered name with its file. It returns
// only after an error, and otherwise ends the process.
ExitStatus list_classes(const std::vector<std::string>& files, std::ostream& out,
                        std::ostream& errors);

}  // namespace supervisorring
