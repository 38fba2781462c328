#include "program/runtime/port_program.h"

#include <unistd.h>

#include <cstdlib>
#include <thread>

#include "program/runtime/log.h"
#include "program/runtime/node_program.h"
#include "program/runtime/port_start.h"
#include "program/runtime/shared_process.h"
#include "supervision/port/port_attach.h"
#include "supervision/port/port_supervision.h"
#include "supervisorring/version.h"

namespace supervisorring {
namespace {

// A program that was killed may hold the data directory for some milliseconds more.
constexpr std::chrono::milliseconds kPredecessorEnds{1000};
constexpr std::chrono::milliseconds kChildrenReturnToBeam{100};

Result<DataDirectory> open_directory(const std::string& path, bool successor) {
  const auto deadline = std::chrono::steady_clock::now() + kPredecessorEnds;
  for (;;) {
    auto files = DataDirectory::open(path);
    if (files || !successor || std::chrono::steady_clock::now() >= deadline) return files;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

NodeConfig node_config(const PortAttach& attach, LogLevel level) {
  NodeConfig config;
  config.name = std::string(attach.node.atom_name());
  config.creation = creation_beside(attach.nano_ring.creation());
  config.beam_connected = attach.connected;
  config.port_log_level = level;
  return config;
}

CompositionConfig composition_config(std::shared_ptr<const PortAttach> attach,
                                     const PortOptions& options, WorkerRegistry& classes) {
  CompositionConfig config;
  config.remote_classes = &classes;
  config.has_libraries = !options.workers.empty();
  if (options.join_connected) config.join_mode = JoinMode::connected;
  if (options.hidden) config.join_mode = JoinMode::hidden;
  config.ring.looks_up = config.join_mode == JoinMode::connected;
  config.ring.self = attach->node;
  config.ring.join = attach->join;
  config.ring.format = hash_format_of_otp(attach->otp);
  config.ring.format_of_vm = true;
  config.ring.resume = kept_sets(*attach);
  config.port = std::move(attach);
  return config;
}

ExitStatus run_node(std::shared_ptr<const PortAttach> attach, const PortOptions& options,
                    LogLevel level, Bytes rest) {
  const std::string path =
      attach->data_dir.value_or("data/" + std::string(attach->node.atom_name()));
  auto files = open_directory(path, attach->generation > 1);
  if (!files) return refuse_start(ExitStatus::data_dir, files.error());
  auto kept =
      read_ring_files(*files, kept_maps(options), [] { write_order(tuple(atom("heartbeat"))); });
  if (!kept) return refuse_start(ExitStatus::data_dir, kept.error());
  WorkerRegistry registry;
  Node* node = nullptr;
  Driver driver(
      DriverOptions{.log = [&node](LogLevel of, const std::string& text) { node->log(of, text); }});
  NodeProgram program(driver, registry, options, std::move(*kept), node_config(*attach, level),
                      composition_config(attach, options, registry));
  node = &program.node();
  if (const auto names = program.look_up(options.join); !names)
    return refuse_start(ExitStatus::usage, names.error());
  // The children matter more.
  program.serve_http_when_possible(options.http);
  node->order(tuple(atom("attached"), binary(kVersion), integer(::getpid())));
  driver.use_port(port_channel().in, port_channel().out, std::move(rest),
                  [](const std::string&) { std::_Exit(0); });
  return static_cast<ExitStatus>(program.run(*files, kChildrenReturnToBeam));
}

}  // namespace

ExitStatus refuse_port(const std::string& why) {
  const auto first = read_first_input();
  if (first && *first)
    if (const auto attach = parse_port_attach((*first)->term); !attach)
      return refuse_start(ExitStatus::usage, attach.error());
  return refuse_start(ExitStatus::usage, why);
}

ExitStatus run_port(PortOptions options) {
  normalize_options(options);
  become_port();
  const auto level = parse_log_level(options.log_level);
  if (!level) return refuse_start(ExitStatus::usage, level.error());
  if (const auto wrong = check_store(options)) return refuse_start(ExitStatus::usage, wrong->text);
  auto first = read_first_input();
  if (!first) return refuse_start(ExitStatus::usage, first.error());
  if (!*first) return ExitStatus::ok;
  auto attach = parse_port_attach((*first)->term);
  if (!attach) return refuse_start(ExitStatus::usage, attach.error());
  return run_node(std::make_shared<const PortAttach>(std::move(*attach)), options, *level,
                  std::move((*first)->rest));
}

}  // namespace supervisorring
