// ringnode check: loads the stored states of a supervisor into C++ classes, in this program. It
// only reads from the cluster, and activates nothing there.
#pragma once

#include <string>
#include <vector>

#include "program/cli/admin_client.h"

namespace supervisorring {

struct CheckOptions {
  AdminOptions node;
  std::string supervisor;
  std::vector<std::string> workers;
};

// Prints a line for each state that would be refused, and then fails with ExitStatus::bad_input.
void check_states(const CheckOptions&);

// `ringnode workers` loads the files, and prints each registered name with its file. It ends the
// process unless there is an error.
void list_classes(const std::vector<std::string>& files);

}  // namespace supervisorring
