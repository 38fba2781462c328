// The flags of `ringnode run` and `ringnode port`. They are inline, since each source that includes
// CLI11 takes long to compile.
#pragma once

#include <CLI/CLI.hpp>

#include "cluster/member/defaults.h"
#include "placement/owners/eligible.h"
#include "program/cli/run_command.h"
#include "program/cli/typed_flags.h"
#include "program/runtime/port_program.h"

namespace supervisorring {

// Takes 27, 27.1 and 27.1.2 for the release 27.
inline CLI::Validator otp_release() {
  const auto read = [](std::string& text) -> std::string {
    text = typed_word(text);
    const std::string major = text.substr(0, text.find('.'));
    if (major.size() != 2 ||
        !std::ranges::all_of(major, [](char c) { return c >= '0' && c <= '9'; }) || major < "17")
      return "expected an OTP release from 17 on, such as 27, got " + text;
    text = major < "26" ? "25" : "26";
    return {};
  };
  return {read, "RELEASE"};
}

inline void add_tls(CLI::App& command, std::string& file) {
  command.add_option("--tls", file,
                     "enable TLS, with an options file like a BEAM's -ssl_dist_optfile");
}

inline void add_node_port(CLI::App& command, std::uint16_t& port) {
  add_number(command, "--node-port", port, 1, 65535,
             "port of all nodes without epmd, like a BEAM's -erl_epmd_port (default: use epmd)");
}

// The help takes a default from the value that CNodeOptions has before the flags are read.
inline std::string with_default(const std::string& help, unsigned value) {
  return help + " (default: " + std::to_string(value) + ")";
}

inline std::string with_default(const std::string& help, std::chrono::milliseconds value) {
  constexpr std::chrono::days kDay{1};
  return help + " (default: " +
         (value >= kDay ? std::to_string(value / kDay) + "d)"
                        : std::to_string(value / std::chrono::seconds(1)) + "s)");
}

inline CLI::Option* add_leave_timeout(CLI::App& command, std::chrono::milliseconds& timeout) {
  return add_time(command, "--leave-timeout", timeout, {"0s", "24h"},
                  with_default("time for handoffs in a graceful shutdown, up to 24h",
                               default_options().leave_timeout));
}

inline void add_partitions(CLI::App& command, CNodeOptions& options) {
  add_choice(command, "--partitions", options.partitions, {"keep-all", "quorum"},
             "network partition policy: with keep-all each side runs all children, and with "
             "quorum a minority stops (default: that of the ring, or keep-all)");
  add_number(command, "--cluster-size", options.cluster_size, 1, 4096,
             "under quorum, the least number of voters (default: as other members say, or 3)");
  add_choice(command, "--bootstrap", options.bootstrap, {"auto", "manual"},
             "with manual, empty nodes found a cluster only by ringnode bootstrap (default: auto)");
}

inline void add_store(CLI::App& command, CNodeOptions& options) {
  command
      .add_option(
          "--store", options.store,
          "where checkpoints are kept: embedded (the default), on the disk of every member, "
          "memory, or postgres://user:password@host/database")
      ->envname("SUPERVISORRING_STORE");
  command.add_option(
      "--store-schema", options.store_schema,
      "the schema of this cluster in PostgreSQL (default: " + options.store_schema + ")");
  command.add_option("--cluster-name", options.cluster_name,
                     "refuse a schema in PostgreSQL that a cluster with another name uses");
  // As in a BEAM's configuration, --sync=false is more than the absence of --sync.
  command
      .add_flag_function(
          "--sync",
          [&options](std::int64_t count) { (count > 0 ? options.sync : options.no_sync) = true; },
          "acknowledge children and checkpoints only when they are on disk")
      ->transform(unpadded);
  command
      .add_flag("--no-sync", options.no_sync,
                "acknowledge checkpoints from memory, even under --partitions quorum")
      ->transform(unpadded);
  add_number(command, "--list-copies", options.list_copies, 1, 1000,
             with_default("replicas that must acknowledge a dynamic child", options.list_copies));
  command.add_flag("--list-sync", options.list_sync, "as --sync, for children only")
      ->transform(unpadded);
}

// Adds the settings that a C node and a port program have in common.
inline void add_member_flags(CLI::App& command, CNodeOptions& options,
                             std::vector<std::string>& workers) {
  command
      .add_option("--join", options.join,
                  "a member to join, or dns:NAME for DNS discovery; may be repeated")
      ->take_all()
      ->allow_extra_args(false);
  command.add_option("--workers", workers, "shared object with C++ children; may be repeated")
      ->take_all()
      ->allow_extra_args(false);
  add_number(command, "--threads", options.threads, 1, 1024,
             "threads for C++ children (default: one less than there are processors)");
  add_time(command, "--migrate-timeout", options.migrate_timeout, {"1s", "10m"},
           with_default("time for migrate in a handoff, 1s to 10m", options.migrate_timeout));
  add_leave_timeout(command, options.leave_timeout);
  add_time(
      command, "--forget-names-after", options.forget_names_after, {"0s", "3650d"},
      with_default("retention of former members' names; 0 is forever", options.forget_names_after));
  add_number(command, "--max-concurrent-starts", options.max_concurrent_starts, 1, 1'000'000,
             with_default("how many children of a supervisor may be starting at once",
                          options.max_concurrent_starts));
  add_partitions(command, options);
  add_store(command, options);
  add_number(
      command, "--weight", options.weight, 1, kMaxWeight,
      with_default("1 to 16: a node of weight 2 owns twice as many children as one of weight 1",
                   options.weight));
  command.add_option("--http", options.http,
                     "[ADDRESS:]PORT for the dashboard, health checks and metrics (default: none)");
  add_choice(command, "--log-level", options.log_level,
             {"debug", "info", "notice", "warning", "error"},
             "debug, info, notice, warning or error (default: " + options.log_level + ")");
}

inline CLI::App* add_run(CLI::App& app, RunOptions& options) {
  CLI::App* run = app.add_subcommand("run", "run a node in the foreground until it leaves");
  CNodeOptions& node = options.node;
  run->add_option("--name", node.name, "name@host of this node")->required();
  run->add_option("--cookie-file", node.cookie_file,
                  "cookie file (default: $RELEASE_COOKIE, then ~/.erlang.cookie)");
  run->add_option("--data-dir", node.data_dir,
                  "for the membership, children and checkpoints (default: data/NAME@HOST)");
  run->add_option("--listen", node.listen,
                  "ADDRESS[:PORT] for other nodes (default: from the name's host; a free port)");
  run->add_option("--allow", node.allow,
                  "remote nodes that may connect: NAME@HOST, HOST, NAME@, "
                  "ADDRESS or NETWORK/BITS; may be repeated (default: all)")
      ->take_all()
      ->allow_extra_args(false);
  run->add_option("--operators", node.operators,
                  "remote nodes that may request leave, drain, undrain and remove; like --allow "
                  "(default: all)")
      ->take_all()
      ->allow_extra_args(false);
  add_tls(*run, node.tls);
  run->add_option(
         "--supervisor", options.supervisors,
         "a supervisor of the ring, as its members define it; or [Name=]Module@Node[=Arg]: as "
         "Module:init(Arg) at Node does; may be repeated")
      ->take_all()
      ->allow_extra_args(false);
  add_member_flags(*run, node, options.workers);
  run->add_option("--otp", node.otp,
                  "the OTP release whose placement to use; otherwise learnt from the cluster")
      ->transform(otp_release());
  run->add_flag("--force", node.force,
                "join although this node cannot run every supervisor of the cluster");
  add_time(*run, "--join-timeout", node.join_timeout, {"0s", "36500d"},
           with_default("time to wait for a stored member that is silent", node.join_timeout));
  add_time(*run, "--tick-time", node.tick_time, {"1s", "1h", std::chrono::seconds(1)},
           "net_ticktime in seconds, the same on all nodes (default: 60)");
  run->add_option("--max-message", node.max_message,
                  "the largest message, and the memory for incomplete ones (default: 1GiB)")
      ->transform(CLI::AsSizeValue(true))
      ->transform(unpadded);
  run->add_option("--top-intensity", options.top_intensity,
                  "RESTARTS/SECONDS of supervisors before the node exits with status 11, or never "
                  "(default: 3/5)");
  run->add_flag("--published", node.published, "be visible in nodes(); otherwise hidden");
  add_number(*run, "--epmd-port", node.epmd_port, 1, 65535, "default: $ERL_EPMD_PORT, then 4369");
  add_node_port(*run, node.node_port);
  return run;
}

inline CLI::App* add_port(CLI::App& app, PortOptions& options) {
  CLI::App* port = app.add_subcommand("port", "run as the port program of a BEAM node (internal)");
  add_member_flags(*port, options, options.workers);
  port->add_flag("--join-connected", options.join_connected, "join the connected nodes");
  port->add_flag("--hidden", options.hidden,
                 "the BEAM is hidden, so connected nodes do not join it");
  return port;
}

// Like `port`, this is only for the OTP application, which cannot call flock(2).
inline CLI::App* add_unlocked(CLI::App& app, std::string& directory) {
  CLI::App* command =
      app.add_subcommand("unlocked", "exit with 0 if no node runs in a data directory");
  command->add_option("Directory", directory)->required();
  return command;
}

}  // namespace supervisorring
