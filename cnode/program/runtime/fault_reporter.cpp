#include "program/runtime/fault_reporter.h"

#include <atomic>
#include <future>
#include <iostream>
#include <thread>

#include "program/runtime/node_program.h"
#include "program/runtime/stack_text.h"
#include "worker/child/fault.h"
#include "worker/child/strand_reports.h"

namespace supervisorring {
namespace {

constexpr std::chrono::milliseconds kAwaitStore{1'000};
// The log has this long to be written, and the other members to take up the record.
constexpr std::chrono::milliseconds kLinger{100};

struct ReportProgress {
  std::atomic<bool> is_logged{false};
  std::promise<bool> is_stored;
};

std::vector<ChildFault> faults_on_disk(const DataDirectory& files) {
  const auto content = files.read(kCrashFileName);
  if (!content || !*content) return {};
  auto faults = read_crash_file(**content);
  return faults ? std::move(*faults) : std::vector<ChildFault>();
}

// Returns nullopt if the fault does not count against its child.
std::optional<ChildFault> record_of_fault(const CodeFault& fault, const ServerLayer* server) {
  using enum CodeFault::Cause;
  if (!fault.child.supervisor.is_atom()) return std::nullopt;
  // The dispatcher sets a message aside that kills its node, and its server stays in service.
  if (fault.cause == delivery && server->blames_message()) return std::nullopt;
  // A pool may have any number of ids, and their records would stay.
  if (fault.cause == request && fault.is_server) return std::nullopt;

  const auto token = fault.cause == request ? ChildFault::kOfRequest
                                            : static_cast<std::int64_t>(system_random() >> 8);
  return ChildFault{{fault.child.supervisor, fault.child.id},
                    token,
                    fault.cause == first_start ? ChildFault::Kind::killed_in_first_start
                                               : ChildFault::Kind::killed_node,
                    fault.text};
}

}  // namespace

void FaultReporter::keep_on_disk(const ChildFault& fault) {
  const std::lock_guard lock(mutex_);
  std::vector<ChildFault> faults = faults_on_disk(files_);
  faults.push_back(fault);
  files_.write(kCrashFileName, write_crash_file(faults));
}

void FaultReporter::forget_on_disk(const ChildFault& fault) {
  const std::lock_guard lock(mutex_);
  std::vector<ChildFault> faults = faults_on_disk(files_);
  std::erase_if(faults, [&](const ChildFault& each) { return each.token == fault.token; });
  if (faults.empty()) files_.remove(kCrashFileName);
  else files_.write(kCrashFileName, write_crash_file(faults));
}

void FaultReporter::report(const StrandFault& signal) {
  const CodeFault fault = CodeFault::in(signal.strand, signal.signal, signal.callback);
  const auto record = record_of_fault(fault, signal.strand.server());
  // At the next start, nothing would keep a request's record from being the second of two.
  const bool needs_disk = record && fault.cause != CodeFault::Cause::request;
  if (needs_disk) keep_on_disk(*record);

  const auto lines = fault_lines(signal, "the program", stack_text(signal.frames));
  const auto progress = std::make_shared<ReportProgress>();
  std::future<bool> is_stored = progress->is_stored.get_future();
  const auto tell = [=, this](ProcessContext& context) {
    if (progress->is_logged.exchange(true)) return;
    for (const auto& [level, text] : lines) context.log(level, text);
    fail_faulting_call(context, fault);
    if (!record) return progress->is_stored.set_value(false);
    composition_.record_fault(context, *record,
                              [progress](bool stored) { progress->is_stored.set_value(stored); });
  };
  driver_.post([this, tell] {
    node_.workers_ready(Driver::now());
    node_.run(tell, Driver::now());
  });

  if (is_stored.wait_for(kAwaitStore) == std::future_status::ready && is_stored.get() && needs_disk)
    forget_on_disk(*record);
  if (!progress->is_logged.exchange(true))
    for (const auto& [level, text] : lines) std::cerr << text << '\n';
  std::this_thread::sleep_for(kLinger);
}

}  // namespace supervisorring
