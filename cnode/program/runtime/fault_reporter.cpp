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

std::vector<ChildFault> faults_on_disk(const DataDirectory& files) {
  const auto content = files.read(kCrashFileName);
  if (!content || !*content) return {};
  auto faults = read_crash_file(**content);
  return faults ? std::move(*faults) : std::vector<ChildFault>();
}

// Returns nullopt if the fault does not count against its child.
std::optional<ChildFault> record_of_fault(const CodeFault& fault, const ServerLayer* server,
                                          Build build) {
  using enum CodeFault::Cause;
  if (!fault.child.supervisor.is_atom()) return std::nullopt;
  // The dispatcher sets a message aside that kills its node, and its server stays in service.
  if (fault.cause == delivery && server->blames_message()) return std::nullopt;
  // Its caller has heard of it, and nothing repeats it.
  if (fault.cause == call && fault.is_server) return std::nullopt;

  return ChildFault{{fault.child.supervisor, fault.child.id},
                    fault.cause == call ? ChildFault::token_of_call(build)
                                        : ChildFault::new_token(build, system_random()),
                    fault.cause == first_start ? ChildFault::Kind::killed_in_first_start
                                               : ChildFault::Kind::killed_node,
                    fault.text()};
}

std::vector<std::pair<LogLevel, std::string>> lines_of_fault(const StrandFault& signal,
                                                             const CodeFault& fault) {
  std::vector<std::pair<LogLevel, std::string>> lines;
  visit_last_lines(signal.strand, signal.callback, [&](LogLevel level, const std::string& text) {
    lines.emplace_back(level, log_prefix(signal.strand) + ": " + text);
  });

  std::vector<StackFrame> stack;
  visit_frames(signal.frames, [&](const char* file, std::uint64_t offset, const char* symbol) {
    stack.push_back({file, offset, symbol});
  });
  lines.emplace_back(LogLevel::error, fault.line("the program", stack_text(stack)));
  return lines;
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
  const auto record = record_of_fault(fault, signal.strand.server(), build_);
  // At the next start, nothing would keep a call's record from being the second of two.
  const bool needs_disk = record && fault.cause != CodeFault::Cause::call;
  if (needs_disk) keep_on_disk(*record);

  const auto stored = std::make_shared<std::promise<bool>>();
  std::future<bool> is_stored = stored->get_future();
  const auto stored_by = std::chrono::steady_clock::now() + kAwaitStore;
  on_node([=, this](ProcessContext& context) {
    fail_faulting_call(context, fault);
    if (!record) return stored->set_value(false);
    composition_.record_fault(context, *record, [stored](bool is) { stored->set_value(is); });
  });

  const auto lines = lines_of_fault(signal, fault);
  const auto is_logged = std::make_shared<std::atomic<bool>>(false);
  on_node([lines, is_logged](ProcessContext& context) {
    if (!is_logged->exchange(true))
      for (const auto& [level, text] : lines) context.log(level, text);
  });

  if (is_stored.wait_until(stored_by) == std::future_status::ready && is_stored.get() && needs_disk)
    forget_on_disk(*record);
  std::this_thread::sleep_for(kLinger);
  if (!is_logged->exchange(true))
    for (const auto& [level, text] : lines) std::cerr << text << '\n';
}

// What the children have done so far comes first.
void FaultReporter::on_node(ProcessWork work) {
  driver_.post([this, work = std::move(work)] {
    node_.workers_ready(Driver::now());
    node_.run(work, Driver::now());
  });
}

}  // namespace supervisorring
