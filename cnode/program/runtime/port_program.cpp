#include "program/runtime/port_program.h"

#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <random>
#include <thread>

#include "otp/dist/frame.h"
#include "program/runtime/log.h"
#include "program/runtime/node_program.h"
#include "program/runtime/shared_object.h"
#include "program/runtime/shared_process.h"
#include "program/runtime/typed_options.h"
#include "program/system/system.h"
#include "supervision/port/port_attach.h"
#include "supervision/port/port_supervision.h"
#include "supervisorring/external_format.h"
#include "supervisorring/version.h"

namespace supervisorring {
namespace {

// A program that was killed may hold the data directory for some milliseconds more.
constexpr std::chrono::milliseconds kPredecessorEnds{1000};
constexpr std::chrono::milliseconds kChildrenReturnToBeam{100};

// For the time before the node runs.
void write_order(const Term& order) {
  Bytes frame;
  append_frame(frame, external_form(list({order})));
  for (std::size_t done = 0; done < frame.size();) {
    const ssize_t count = ::write(port_channel().out, frame.data() + done, frame.size() - done);
    if (count < 0 && errno != EINTR) return;
    if (count > 0) done += static_cast<std::size_t>(count);
  }
}

ExitStatus refuse(ExitStatus status, const std::string& why) {
  write_order(tuple(atom("refused"), binary(why)));
  return status;
}

struct FirstInput {
  Term term;
  Bytes rest;  // what was read behind it
};

// nullopt: standard input ended.
Result<std::optional<FirstInput>> read_first_input() {
  FrameReader frames(kMaxFrame);
  std::vector<char> buffer(256 * 1024);
  Bytes all;
  std::size_t used = 0;
  for (;;) {
    BytesView body;
    const FrameStatus status = frames.next(body);
    if (status == FrameStatus::too_large) return Error{frames.error().text};
    if (status != FrameStatus::frame) {
      const ssize_t count = ::read(port_channel().in, buffer.data(), buffer.size());
      if (count < 0 && errno == EINTR) continue;
      if (count <= 0) return std::optional<FirstInput>();
      const BytesView came(buffer.data(), static_cast<std::size_t>(count));
      frames.feed(came);
      all += came;
      continue;
    }
    auto term = decode_whole(body);
    if (!term && used > 0) return Error{"the first frame is no term: " + term.error()};
    used += 4 + body.size();
    if (term) return std::optional<FirstInput>(FirstInput{std::move(*term), all.substr(used)});
    // It comes again, without the exit reasons of the children.
    write_order(tuple(atom("unreadable"), Term::binary(body.substr(1)), binary(term.error())));
  }
}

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
  // The BEAM and earlier programs have the same node name. Pids and references must differ, also
  // from those before a restart of the BEAM, since servers save references as the keys of calls.
  config.creation = 0x40000000u | (std::random_device{}() >> 2);
  if (config.creation == attach.nano_ring.creation()) config.creation ^= 0x20000000u;
  config.beam_connected = attach.connected;
  config.port_log_level = level;
  return config;
}

CompositionConfig composition_config(std::shared_ptr<const PortAttach> attach,
                                     const PortOptions& options) {
  CompositionConfig config;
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
                    LogLevel level, const WorkerRegistry& registry,
                    const WorkerLibraries& libraries, Bytes rest) {
  const std::string path =
      attach->data_dir.value_or("data/" + std::string(attach->node.atom_name()));
  auto files = open_directory(path, attach->generation > 1);
  if (!files) return refuse(ExitStatus::data_dir, files.error());
  auto kept =
      read_ring_files(*files, kept_maps(options), [] { write_order(tuple(atom("heartbeat"))); });
  if (!kept) return refuse(ExitStatus::data_dir, kept.error());
  Node* node = nullptr;
  Driver driver(
      DriverOptions{.log = [&node](LogLevel of, const std::string& text) { node->log(of, text); }});
  NodeProgram program(driver, registry, options, std::move(*kept), node_config(*attach, level),
                      composition_config(attach, options));
  node = &program.node();
  if (const auto names = program.look_up(options.join); !names)
    return refuse(ExitStatus::usage, names.error());
  // The children matter more.
  program.serve_http_when_possible(options.http);
  node->order(tuple(atom("attached"), binary(kVersion), integer(::getpid())));
  for (const std::string& line : libraries.warnings()) node->log(LogLevel::warning, line);
  if (!registry.rings().empty())
    node->log(LogLevel::warning,
              "beside a BEAM no GenServerring of the workers runs: start its member there");
  driver.use_port(port_channel().in, port_channel().out, std::move(rest),
                  [](const std::string&) { std::_Exit(0); });
  return static_cast<ExitStatus>(program.run(*files, kChildrenReturnToBeam));
}

}  // namespace

ExitStatus refuse_port(const std::string& why) {
  const auto first = read_first_input();
  if (first && *first)
    if (const auto attach = parse_port_attach((*first)->term); !attach)
      return refuse(ExitStatus::usage, attach.error());
  return refuse(ExitStatus::usage, why);
}

ExitStatus run_port(PortOptions options) {
  normalize_options(options);
  os::die_with_parent();  // also a program that is stopped does not outlive its BEAM
  // A terminal or a service manager sends these to both. The BEAM tells this program to leave.
  for (const int each : {SIGPIPE, SIGINT, SIGTERM, SIGHUP}) disregard_signal(each);
  reset_signals_in_forks();
  port_channel();  // A library may print as soon as it is loaded.
  const auto level = parse_log_level(options.log_level);
  if (!level) return refuse(ExitStatus::usage, level.error());
  if (const auto wrong = check_store(options)) return refuse(ExitStatus::usage, wrong->text);
  WorkerRegistry registry;
  WorkerLibraries libraries(registry);
  for (const std::string& path : options.workers)
    if (const auto loaded = libraries.load(path); !loaded)
      return refuse(ExitStatus::workers, loaded.error());
  auto first = read_first_input();
  if (!first) return refuse(ExitStatus::usage, first.error());
  if (!*first) return ExitStatus::ok;
  auto attach = parse_port_attach((*first)->term);
  if (!attach) return refuse(ExitStatus::usage, attach.error());
  return run_node(std::make_shared<const PortAttach>(std::move(*attach)), options, *level, registry,
                  libraries, std::move((*first)->rest));
}

}  // namespace supervisorring
