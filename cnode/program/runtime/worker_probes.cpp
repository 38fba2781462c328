#include "program/runtime/worker_probes.h"

#include <future>

#include "program/runtime/node_program.h"
#include "program/runtime/stack_text.h"
#include "program/system/shared_memory.h"
#include "program/system/system.h"
#include "worker/child/strand_reports.h"

namespace supervisorring {

constexpr std::size_t kMaxKnownStacks = 32;

class WorkerProbes::Probe final : public WorkerProbe {
 public:
  Probe(WorkerProbes& all, pid_t process)
      : all_(all),
        process_(process),
        // macOS takes 31 characters.
        name_("/ringnode-" + std::to_string(system_random())),
        record_(os::SharedMemory::create(name_, FaultRecord::kBytes)) {
    all_.sampler_.watch(process_);
  }
  ~Probe() override { all_.sampler_.forget(process_); }
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  std::string record_name() const override { return name_; }
  WorkerMemory memory() const override {
    return {os::container_memory(), os::private_bytes_of(process_)};
  }

  void examine(ProcessContext& context, Examined then) override {
    const std::span<const char> bytes = record_ ? (*record_)->bytes() : std::span<char>();
    const auto record = FaultRecord::read({bytes.data(), bytes.size()});
    if (!record) return then(context, std::nullopt);

    const auto report = [&stacks = all_.stacks_, key = stack_key(record->stack), record, then](
                            ProcessContext& own, const std::string& stack) {
      if (stacks.size() == kMaxKnownStacks) stacks.clear();
      stacks.insert_or_assign(key, stack);

      const CodeFault& fault = record->fault;
      for (const auto& [level, text] : record->last_lines)
        own.log(level, log_prefix(fault.pid, fault.name, fault.module) + ": " + text);
      own.log(LogLevel::error, fault.line("the worker process", stack));
      then(own, fault);
    };
    if (const auto known = all_.stacks_.find(stack_key(record->stack)); known != all_.stacks_.end())
      return report(context, std::string(known->second));

    naming_ = std::async(std::launch::async, [&all = all_, frames = record->stack, report] {
      all.on_node_(
          [report, stack = stack_text(frames)](ProcessContext& own) { report(own, stack); });
    });
  }

 private:
  WorkerProbes& all_;
  const pid_t process_;
  const std::string name_;
  // After a failure the worker process cannot open it either, and logs that.
  const Result<std::unique_ptr<os::SharedMemory>> record_;
  std::future<void> naming_;
};

std::unique_ptr<WorkerProbe> WorkerProbes::make(std::int64_t os_pid) {
  return std::make_unique<Probe>(*this, static_cast<pid_t>(os_pid));
}

}  // namespace supervisorring
