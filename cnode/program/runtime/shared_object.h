// Workers from a shared object: loads it and calls its entry point (SUPERVISORRING_WORKERS).
//
// It stays loaded until the program ends: objects of its classes may live until then.
#pragma once

#include <string>

#include "supervisorring/result.h"
#include "supervisorring/worker.h"

namespace supervisorring {

// The path, or one line that says why not.
Result<std::string> load_shared_object(const std::string& path, WorkerRegistry& registry);

}  // namespace supervisorring
