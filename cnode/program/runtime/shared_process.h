// Keeps the node and its workers out of each other's way in the process that they share.
#pragma once

namespace supervisorring {

struct PortChannel {
  int in, out;
};
// The first call moves the BEAM's pipes away from the standard streams. Standard input is then
// empty, and standard output goes to standard error.
PortChannel port_channel();

// Unlike SIG_IGN, this does not pass to the programs that a worker starts.
void disregard_signal(int signal);
// A forked process would otherwise pass its SIGTERM on to the node, through Asio's pipe.
void reset_signals_in_forks();

}  // namespace supervisorring
