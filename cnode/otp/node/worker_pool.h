// WorkerPool: where the code of C++ children runs, as a Node sees it.
//
// When a child has results for the node's thread, its pid goes into a list and the driver is woken.
// That calls Node::workers_ready, which calls Process::worker_ready of each pid.
#pragma once

#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

class WorkerPool {
 public:
  virtual ~WorkerPool() = default;
  // Pids that have results since the last call, each once.
  virtual std::vector<Term> take_ready() = 0;
};

}  // namespace supervisorring
