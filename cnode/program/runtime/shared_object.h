// Workers from a shared object: loads it and calls its entry point (SUPERVISORRING_WORKERS).
//
// It stays loaded until the program ends: objects of its classes may live until then.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "placement/owners/child_faults.h"
#include "supervisorring/exit_status.h"
#include "supervisorring/result.h"
#include "supervisorring/worker.h"

namespace supervisorring {

class WorkerLibraries {
 public:
  explicit WorkerLibraries(WorkerRegistry& registry) : registry_(registry) {}

  // The path, or one line that says why not.
  Result<std::string> load(const std::string& path);

  // Goes by the content of the loaded files, or by that of the program if it has the classes.
  Build build() const;
  // Returns the file whose class is used, for each registered name.
  const std::map<std::string, std::string>& files_by_name() const { return files_by_name_; }
  // Returns a line for each registration that has replaced another.
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  void note(const std::string& name, const std::string& file);

  WorkerRegistry& registry_;
  std::map<std::string, std::string> files_by_name_;
  std::vector<std::string> warnings_;
  std::size_t hash_ = 0;  // of the loaded files
};

// Runs the `main` of a library that is linked with scripts/test-entry.c, and exits with its result.
// So unit tests find TestWorker in this program. It returns only if the file does not load.
ExitStatus run_test_library(const std::string& file, std::vector<std::string> arguments);

}  // namespace supervisorring
