// `ringnode run`: checks the flags of a node, and runs it (supervisorring/cnode.h).
#pragma once

#include <string>
#include <vector>

#include "supervisorring/cnode.h"
#include "supervisorring/exit_status.h"

namespace supervisorring {

struct RunOptions {
  CNodeOptions node;
  std::vector<std::string> supervisors;  // Name=Module@Node[=Arg]
  std::vector<std::string> workers;      // shared objects
  std::string top_intensity;             // RESTARTS/SECONDS or never; empty: the default
};

// Blocks until the node has ended. Throws admin::Refusal for a flag that is wrong.
ExitStatus run(RunOptions);

}  // namespace supervisorring
