// ResourceSampler: measures the descriptors and the disk space of a node every two seconds.
//
// It has a thread, since a file system may hang and a BEAM may have a million descriptors to count.
#pragma once

#include <sys/types.h>

#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "cluster/member/resources.h"

namespace supervisorring {

class ResourceSampler {
 public:
  // Call it once.
  void start(std::string directory, std::vector<pid_t> processes);
  // Any thread may call it.
  SystemResources latest() const;

 private:
  mutable std::mutex mutex_;
  SystemResources latest_;  // guarded by mutex_
  std::jthread thread_;
};

}  // namespace supervisorring
