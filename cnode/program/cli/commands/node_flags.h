// The flags that set up a node, of which several commands have some.
#pragma once

#include <CLI/CLI.hpp>

#include "cluster/member/defaults.h"
#include "placement/owners/eligible.h"
#include "program/cli/commands/typed_flags.h"
#include "supervisorring/cnode_options.h"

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
  add_choice(
      command, "--partitions", options.partitions, {"keep-all", "quorum"},
      "network partition policy: with keep-all each side runs all children, and with "
      "quorum a minority stops (default: that of the ring, which is quorum once it is founded)");
  add_number(command, "--cluster-size", options.cluster_size, 1, 4096,
             "the least number of voters (default: as other members say, or by graceful stops)");
  add_choice(command, "--bootstrap", options.bootstrap, {"auto", "manual"},
             "with manual, empty nodes found a cluster only by ringnode bootstrap (default: auto "
             "with a loopback name, else manual)");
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
          "have writes wait for at least --list-copies disks")
      ->transform(unpadded);
  command
      .add_flag("--no-sync", options.no_sync, "acknowledge children and checkpoints from memory")
      ->transform(unpadded);
  add_number(command, "--list-copies", options.list_copies, 1, 1000,
             with_default("replicas that must acknowledge a dynamic child", options.list_copies));
}

// Adds the settings that a C node and a port program have in common.
inline void add_member_flags(CLI::App& command, CNodeOptions& options,
                             std::vector<std::string>& workers) {
  add_repeated(command, "--join", options.join,
               "a member to join, or dns:NAME for DNS discovery; may be repeated");
  add_repeated(command, "--workers", workers, "shared object with C++ children; may be repeated");
  add_number(command, "--threads", options.threads, 1, 1024,
             "threads for C++ children (default: one for each usable core)");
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

}  // namespace supervisorring
