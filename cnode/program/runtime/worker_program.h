// A worker process: the program that runs the C++ children of a BEAM, as a further port of it.
//
// It loads the libraries and sends {loaded, Classes, Warnings, Build}. Its first input is
// {attach, Port}. It has no files and no part in the ring, and ends when it gets {stop} or its
// input ends. supervision/port/worker_processes.h decides about its life.
#pragma once

#include <string>
#include <vector>

#include "supervisorring/exit_status.h"

namespace supervisorring {

// Blocks until the process is to end. Log lines below `log_level` are not sent.
ExitStatus run_worker_process(const std::vector<std::string>& libraries,
                              const std::string& log_level);

}  // namespace supervisorring
