// WorkerProbes: makes the WorkerProbe of each worker process that a port program has.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "program/runtime/resource_sampler.h"
#include "supervision/port/worker_probe.h"

namespace supervisorring {

class WorkerProbes {
 public:
  // `on_node` has the node's thread do the work, and any thread may call it.
  WorkerProbes(ResourceSampler& sampler, std::function<void(ProcessWork)> on_node)
      : sampler_(sampler), on_node_(std::move(on_node)) {}

  // The probe must not outlive this object.
  std::unique_ptr<WorkerProbe> make(std::int64_t os_pid);

 private:
  class Probe;

  ResourceSampler& sampler_;
  const std::function<void(ProcessWork)> on_node_;
  // It is slow to find the names in a stack, so the last ones are kept by stack_key().
  std::map<std::string, std::string> stacks_;
};

}  // namespace supervisorring
