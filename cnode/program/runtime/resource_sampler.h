// ResourceSampler: measures the descriptors, disk space and memory of a node every two seconds.
//
// It has a thread, since a file system may hang and a BEAM may have a million descriptors to count.
#pragma once

#include <sys/types.h>

#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

#include "cluster/member/resources.h"

namespace supervisorring {

class ResourceSampler {
 public:
  // It does not wait for the thread.
  ~ResourceSampler() { stop_.request_stop(); }

  // Call it once.
  void start(std::string directory);
  // The descriptors are those of the watched process that is closest to its limit.
  void watch(pid_t);
  void forget(pid_t);
  // Any thread may call it.
  SystemResources latest() const;

 private:
  struct Latest {
    std::mutex mutex;
    SystemResources sample;
    std::vector<pid_t> processes;
  };
  const std::shared_ptr<Latest> latest_ = std::make_shared<Latest>();
  std::stop_source stop_;
};

}  // namespace supervisorring
