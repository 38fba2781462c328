// The program beside a BEAM that has started it as its port, under that BEAM's name.
//
// Standard input and output are the link (otp/node/port_link.h). The first input is {attach, ...},
// the answer {attached, ...}. The program ends at once when its standard input ends, so it never
// outlives its BEAM. Log lines go over the link, too.
#pragma once

#include <string>
#include <vector>

#include "supervisorring/cnode.h"
#include "supervisorring/exit_status.h"

namespace supervisorring {

// Of CNodeOptions those that `ringnode port` has; the BEAM says the rest.
struct PortOptions : CNodeOptions {
  std::vector<std::string> workers;  // It loads none of them: see worker_program.h.
  bool join_connected = false;
  bool hidden = false;  // the BEAM is a hidden node
};

// Blocks until the node has ended.
ExitStatus run_port(PortOptions);
// The application has given flags that this program does not have. Says which versions they are, or
// `why` where both are of one.
ExitStatus refuse_port(const std::string& why);

}  // namespace supervisorring
