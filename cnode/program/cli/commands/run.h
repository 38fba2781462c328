// The flags of the commands that run a node, or check what one needs.
#pragma once

#include "program/cli/check_command.h"
#include "program/cli/commands/command.h"
#include "program/cli/commands/node_flags.h"
#include "program/cli/run_command.h"
#include "program/files/data_directory.h"
#include "program/runtime/port_program.h"
#include "program/runtime/shared_object.h"
#include "program/runtime/worker_program.h"

namespace supervisorring::commands {

inline Action add_run(CLI::App& command) {
  const auto options = std::make_shared<RunOptions>();
  CNodeOptions& node = options->node;
  command.add_option("--name", node.name, "name@host of this node")->required();
  command.add_option("--cookie-file", node.cookie_file,
                     "cookie file (default: $RELEASE_COOKIE, then ~/.erlang.cookie)");
  command.add_option("--data-dir", node.data_dir,
                     "for the membership, children and checkpoints (default: data/NAME@HOST)");
  command.add_option("--listen", node.listen,
                     "ADDRESS[:PORT] for other nodes (default: from the name's host; a free port)");
  add_repeated(command, "--allow", node.allow,
               "remote nodes that may connect: NAME@HOST, HOST, NAME@, "
               "ADDRESS or NETWORK/BITS; may be repeated (default: all)");
  add_repeated(command, "--operators", node.operators,
               "remote nodes that may request leave, drain, undrain and remove; like --allow "
               "(default: all)");
  add_tls(command, node.tls);
  add_repeated(
      command, "--supervisor", options->supervisors,
      "a supervisor of the ring, as its members define it; or [Name=]Module@Node[=Arg]: as "
      "Module:init(Arg) at Node does; may be repeated");
  add_member_flags(command, node, options->workers);
  command
      .add_option("--otp", node.otp,
                  "the OTP release whose placement to use; otherwise learnt from the cluster")
      ->transform(otp_release());
  command.add_flag("--force", node.force,
                   "join although this node cannot run every supervisor of the cluster");
  add_time(command, "--join-timeout", node.join_timeout, {"0s", "36500d"},
           with_default("time to wait for a stored member that is silent", node.join_timeout));
  add_time(command, "--tick-time", node.tick_time, {"1s", "1h", std::chrono::seconds(1)},
           "net_ticktime in seconds, the same on all nodes (default: 60)");
  command
      .add_option("--max-message", node.max_message,
                  "the largest message, and the memory for incomplete ones (default: 1GiB)")
      ->transform(CLI::AsSizeValue(true))
      ->transform(unpadded);
  command.add_option(
      "--top-intensity", options->top_intensity,
      "RESTARTS/SECONDS of supervisors before the node exits with status 11, or never "
      "(default: 3/5)");
  command.add_flag("--published", node.published, "be visible in nodes(); otherwise hidden");
  add_number(command, "--epmd-port", node.epmd_port, 1, 65535,
             "default: $ERL_EPMD_PORT, then 4369");
  add_node_port(command, node.node_port);

  return [options] { return run(std::move(*options)); };
}

inline Action add_workers(CLI::App& command) {
  const auto files = std::make_shared<std::vector<std::string>>();
  command.add_option("File", *files, "a shared library")->required();

  return [files] { list_classes(*files); };
}

inline Action add_port(CLI::App& command) {
  const auto options = std::make_shared<PortOptions>();
  add_member_flags(command, *options, options->workers);
  command.add_flag("--join-connected", options->join_connected, "join the connected nodes");
  command.add_flag("--hidden", options->hidden,
                   "the BEAM is hidden, so connected nodes do not join it");

  return [options] { return run_port(*options); };
}

inline Action add_host(CLI::App& command) {
  const auto libraries = std::make_shared<std::vector<std::string>>();
  const auto log_level = std::make_shared<std::string>("info");
  add_repeated(command, "--workers", *libraries);
  command.add_option("--log-level", *log_level);

  return [=] { return run_worker_process(*libraries, *log_level); };
}

// The flag is that of the workers, so that the static binary hands over to ringnode-glibc.
inline Action add_gtest(CLI::App& command) {
  const auto library = std::make_shared<std::string>();
  const auto arguments = std::make_shared<std::vector<std::string>>();
  command.add_option("--workers", *library)->required();
  command.add_option("Argument", *arguments);

  return [=] { return run_test_library(*library, *arguments); };
}

// Like `port`, this is only for the OTP application, which cannot call flock(2).
inline Action add_unlocked(CLI::App& command) {
  const auto directory = std::make_shared<std::string>();
  command.add_option("Directory", *directory)->required();

  return [directory] {
    return DataDirectory::is_unlocked(*directory) ? ExitStatus::ok : ExitStatus::data_dir;
  };
}

}  // namespace supervisorring::commands
