#include "program/runtime/fault_reporter.h"

#include <atomic>
#include <future>
#include <iostream>
#include <thread>

#include "program/runtime/node_program.h"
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

void FaultReporter::report(const StrandFault& fault) {
  const SupervisedChild& child = fault.strand.child();
  const bool in_init = std::string_view(fault.callback) == "init";
  const ChildFault record{{child.supervisor, child.id},
                          static_cast<std::int64_t>(system_random() >> 8),
                          in_init && fault.strand.is_first_start()
                              ? ChildFault::Kind::killed_in_first_start
                              : ChildFault::Kind::killed_node,
                          fault.signal + " in " + fault.callback + " on " +
                              std::string(fault.strand.node().atom_name())};
  // The dispatcher sets a message aside that kills its node, and its server stays in service.
  const ServerLayer* const server = fault.strand.server();
  const bool blames_child =
      child.supervisor.is_atom() && (server == nullptr || !server->blames_message());
  if (blames_child) keep_on_disk(record);

  auto lines = unlogged_lines(fault.strand);
  lines.emplace_back(LogLevel::error, fault.signal + " in " +
                                          describe_callback(fault.strand, fault.callback) +
                                          ": the program ends");
  const auto progress = std::make_shared<ReportProgress>();
  std::future<bool> is_stored = progress->is_stored.get_future();
  const auto tell = [=, this](ProcessContext& context) {
    if (progress->is_logged.exchange(true)) return;
    for (const auto& [level, text] : lines) context.log(level, text);
    if (!blames_child) return progress->is_stored.set_value(false);
    composition_.record_fault(context, record,
                              [progress](bool stored) { progress->is_stored.set_value(stored); });
  };
  driver_.post([this, tell] {
    node_.workers_ready(Driver::now());
    node_.run(tell, Driver::now());
  });

  if (is_stored.wait_for(kAwaitStore) == std::future_status::ready && is_stored.get())
    forget_on_disk(record);
  if (!progress->is_logged.exchange(true))
    for (const auto& [level, text] : lines) std::cerr << text << '\n';
  std::this_thread::sleep_for(kLinger);
}

}  // namespace supervisorring
