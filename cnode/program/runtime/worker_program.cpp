#include "program/runtime/worker_program.h"

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdlib>

#include "program/runtime/driver.h"
#include "program/runtime/fault_handler.h"
#include "program/runtime/log.h"
#include "program/runtime/node_program.h"
#include "program/runtime/port_start.h"
#include "program/runtime/shared_object.h"
#include "program/runtime/shared_process.h"
#include "program/system/shared_memory.h"
#include "program/system/system.h"
#include "worker/remote/fault_record.h"
#include "worker/remote/worker_host.h"
#include "worker/remote/worker_messages.h"
#include "worker/threads/usable_cores.h"

namespace supervisorring {
namespace {

constexpr std::chrono::milliseconds kChildrenOfWorkerReturn{100};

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
      else if (input.is_tagged("fault_record", 2)) open_record(context, input[1]);
      else if (input.is_tagged("no_core", 1)) forbid_core();
      else host_.handle_input(context, input);
    });
  }

  ExitStatus run(Bytes came) {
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

  // The memory is never unmapped, since a static destructor may fault too.
  static void open_record(ProcessContext& context, const Term& name) {
    auto memory = os::SharedMemory::open(std::string(name.bytes()), FaultRecord::kBytes);
    if (memory) return record_faults_in(memory->release()->bytes());
    context.log(LogLevel::error,
                "no callback can be blamed for a fault in C++, since /dev/shm is "
                "missing or full (" +
                    memory.error() + ")");
  }

  static void forbid_core() {
    const rlimit none{};
    ::setrlimit(RLIMIT_CORE, &none);
  }

  Driver driver_;
  ThreadWorkerPool pool_;
  NativeRuntime runtime_;
  Node node_;
  WorkerHost host_;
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
  install_fault_handler();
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

  write_order(tuple(atom("loaded"), classes_term(registry), warnings_term(loader, registry),
                    integer(static_cast<std::int64_t>(loader.build()))));
  return WorkerProgram(registry, attach[1], *level).run(std::move((*first)->rest));
}

}  // namespace supervisorring
