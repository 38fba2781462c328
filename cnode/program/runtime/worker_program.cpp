#include "program/runtime/worker_program.h"

#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <iostream>
#include <thread>

#include "program/runtime/driver.h"
#include "program/runtime/fault_handler.h"
#include "program/runtime/log.h"
#include "program/runtime/node_program.h"
#include "program/runtime/port_start.h"
#include "program/runtime/shared_object.h"
#include "program/runtime/shared_process.h"
#include "program/runtime/stack_text.h"
#include "program/system/system.h"
#include "worker/child/child_strand.h"
#include "worker/child/strand_reports.h"
#include "worker/remote/worker_host.h"
#include "worker/remote/worker_messages.h"
#include "worker/threads/usable_cores.h"

namespace supervisorring {
namespace {

constexpr std::chrono::milliseconds kChildrenOfWorkerReturn{100};
// It holds for each of the two steps that need the node's thread.
constexpr std::chrono::seconds kReportStepWithin{1};

class WorkerProgram {
 public:
  WorkerProgram(const WorkerRegistry& registry, const Term& port, LogLevel level)
      : driver_({.log = [this](LogLevel of, const std::string& text) { node_.log(of, text); }}),
        pool_(
            os::usable_cores(), [this] { driver_.wake_workers(); }, os::thread_probe()),
        runtime_(pool_),
        node_(config_for(port, level), &pool_),
        host_(node_, runtime_, registry, port) {
    node_.on_port_input([this](ProcessContext& context, const Term& input) {
      if (input.is_tagged("stop", 1)) context.halt(0, "stopped");
      else if (input.is_tagged("heard", 1)) is_heard_.set_value();
      else host_.handle_input(context, input);
    });
  }

  ExitStatus run(Bytes came) {
    runtime_.set_on_fault([this](const StrandFault& fault) { report(fault); });
    install_fault_handler();
    blame_all_deaths([this](const char* signal, std::span<void* const> frames) {
      report_stray(signal, frames);
    });
    driver_.use_port(port_channel().in, port_channel().out, std::move(came),
                     [](const std::string&) { std::_Exit(0); });
    driver_.run(node_, nullptr, &pool_);

    // Code that has not returned uses what would be destroyed.
    const bool has_returned = pool_.shut_down(kChildrenOfWorkerReturn);
    if (!has_returned || !driver_.wait_for_children(kChildrenOfWorkerReturn)) std::_Exit(0);
    return ExitStatus::ok;
  }

 private:
  static NodeConfig config_for(const Term& port, LogLevel level) {
    NodeConfig config;
    config.name = std::string(port.node().atom_name());
    config.creation = creation_beside(port.creation());
    config.seed = system_random();
    config.beam_connected.emplace();
    config.beam_creation = port.creation();
    config.port_log_level = level;
    return config;
  }

  // The remaining functions run on a thread of their own, while the faulting one waits.

  void report(const StrandFault& signal) {
    const CodeFault fault = CodeFault::in(signal.strand, signal.signal, signal.callback);
    end_with(signal.frames, [=, this](ProcessContext& context, const std::string& stack) {
      for (const auto& [level, text] : fault_lines(signal, "the worker process", stack))
        context.log(level, text);
      host_.tell_fault(context, fault);
    });
  }

  void report_stray(const std::string& signal, std::span<void* const> frames) {
    end_with(frames, [=](ProcessContext& context, const std::string& stack) {
      context.log(LogLevel::error,
                  signal + " outside of any callback: the worker process ends. Stack: " + stack);
    });
  }

  // The BEAM drops what it has not read when it writes to a process that has died. So this waits
  // for its answer. It carries out no command that follows `faulted`.
  void end_with(std::span<void* const> frames,
                const std::function<void(ProcessContext&, const std::string& stack)>& tell) {
    // A later fault may follow from the first, and must not end the process before its report.
    if (!has_faulted_.exchange(true)) {
      const std::string addresses = stack_addresses(frames);
      const auto known = known_stack(addresses);
      const std::string stack = known ? *known : stack_text(frames);
      on_node([=, this](ProcessContext& context) {
        if (!known) host_.tell_stack(addresses, stack);
        tell(context, stack);
        node_.order(tuple(atom("faulted")));
      });
      std::shared_future(heard_).wait_for(kReportStepWithin);
    } else {
      std::shared_future(heard_).wait_for(3 * kReportStepWithin);
    }
  }

  std::optional<std::string> known_stack(const std::string& addresses) {
    const auto answer = std::make_shared<std::promise<std::optional<std::string>>>();
    auto known = answer->get_future();
    on_node([=, this](ProcessContext&) { answer->set_value(host_.known_stack(addresses)); });
    return known.wait_for(kReportStepWithin) == std::future_status::ready ? known.get()
                                                                          : std::nullopt;
  }

  // What the children have done so far comes first.
  void on_node(ProcessWork work) {
    driver_.post([this, work = std::move(work)] {
      node_.workers_ready(Driver::now());
      node_.run(work, Driver::now());
    });
  }

  Driver driver_;
  ThreadWorkerPool pool_;
  NativeRuntime runtime_;
  Node node_;
  WorkerHost host_;
  std::atomic<bool> has_faulted_{false};
  std::promise<void> is_heard_;
  const std::shared_future<void> heard_ = is_heard_.get_future();
};

// The BEAM sees the end of a port only when no process has its pipe open.
void close_port_in_fork() {
  ::close(port_channel().in);
  ::close(port_channel().out);
}

Term warnings_term(const WorkerLibraries& libraries, const WorkerRegistry& registry) {
  std::vector<Term> lines;
  for (const std::string& line : libraries.warnings()) lines.push_back(binary(line));
  if (!registry.rings().empty())
    lines.push_back(
        binary("beside a BEAM no GenServerring of the workers runs: start its member there"));
  return Term::list(std::move(lines));
}

}  // namespace

ExitStatus run_worker_process(const std::vector<std::string>& libraries,
                              const std::string& log_level) {
  become_port();
  ::pthread_atfork(nullptr, nullptr, close_port_in_fork);
  usable_cores_of_node() = os::usable_cores();
  const auto level = parse_log_level(log_level);
  if (!level) return refuse_start(ExitStatus::usage, level.error());

  WorkerRegistry registry;
  WorkerLibraries loader(registry);
  for (const std::string& path : libraries)
    if (const auto loaded = loader.load(path); !loaded)
      return refuse_start(ExitStatus::workers, loaded.error());

  auto first = read_first_input();
  if (!first) return refuse_start(ExitStatus::usage, first.error());
  if (!*first) return ExitStatus::ok;
  const Term& attach = (*first)->term;
  if (!attach.is_tagged("attach", 2) || !attach[1].is_pid())
    return refuse_start(ExitStatus::usage, "expected {attach, Port}, got " + to_text(attach, 200));

  write_order(tuple(atom("loaded"), classes_term(registry), warnings_term(loader, registry)));
  return WorkerProgram(registry, attach[1], *level).run(std::move((*first)->rest));
}

}  // namespace supervisorring
