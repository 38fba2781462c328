// WorkerProbe: what the operating system shows of one worker process, whatever state that is in.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cluster/member/resources.h"
#include "otp/util/shared_function.h"
#include "worker/child/fault.h"

namespace supervisorring {

struct WorkerMemory {
  ResourceUsage container;
  std::uint64_t own = 0;  // Neither counts the page cache.

  // The kernel is about to end the whole container, and this process is the cause.
  bool threatens_container() const { return container.share() >= 0.95 && 2 * own > container.used; }
};

class WorkerProbe {
 public:
  virtual ~WorkerProbe() = default;

  // Names the shared memory for its FaultRecord.
  virtual std::string record_name() const = 0;
  virtual WorkerMemory memory() const = 0;
  // Logs the fault that the ended process has recorded, and then passes it on.
  using Examined = SharedFunction<void(ProcessContext&, const std::optional<CodeFault>&)>;
  virtual void examine(ProcessContext&, Examined) = 0;
};
using MakeWorkerProbe = SharedFunction<std::unique_ptr<WorkerProbe>(std::int64_t os_pid)>;

}  // namespace supervisorring
