// The flags of the commands that maintain a node or change the membership.
#pragma once

#include "program/cli/admin_commands.h"
#include "program/cli/cluster_commands.h"
#include "program/cli/commands/admin_flags.h"

namespace supervisorring::commands {

inline Action add_drain(CLI::App& command) {
  struct Options {
    AdminOptions node;
    DrainOptions how;
  };
  const auto options = with_admin_flags<Options>(command);
  command.add_option("--rate", options->how.rate, "handoffs per second (default: no limit)")
      ->check(CLI::Range(1, 1'000'000));
  command
      .add_option("--wait", options->how.wait,
                  "time to wait until the node is empty (default: do not wait)")
      ->transform(in_ms());

  return [options] { return drain(options->node, options->how, std::cout, std::cerr); };
}

inline Action add_undrain(CLI::App& command) {
  const auto options = with_admin_flags<NodeOnly>(command);
  return [options, name = command.get_name()] {
    return undrain(options->node, name, std::cout, std::cerr);
  };
}

inline Action add_leave(CLI::App& command) {
  struct Options {
    AdminOptions node;
    LeaveOptions how;
  };
  const auto options = with_admin_flags<Options>(command);
  command.add_flag("--forget", options->how.forget,
                   "leave permanently, and delete the data if other members have it");
  const CLI::Option* const timeout = add_leave_timeout(command, options->how.timeout);
  const CLI::Option* const wait =
      command
          .add_option("--wait", options->how.wait,
                      "time to wait for the exit (default: 60s, or --leave-timeout plus 10s)")
          ->transform(in_ms());

  return [options, timeout, wait] {
    LeaveOptions& how = options->how;
    how.limited = timeout->count() > 0;
    if (how.limited && wait->count() == 0) how.wait = how.timeout + std::chrono::seconds(10);
    return leave(options->node, how, std::cout, std::cerr);
  };
}

inline Action add_remove(CLI::App& command) {
  struct Options {
    AdminOptions node;
    std::string member;
    bool by_force = false;
  };
  const auto options = with_admin_flags<Options>(command);
  command.add_option("Member", options->member, "name@host of that member")->required();
  command.add_flag(
      "--force", options->by_force,
      "also without a quorum, if its machine or its disk is gone for good. Updates that only "
      "the removed members have are lost, and if they still run, children run twice");

  return [options] {
    return remove(options->node, options->member, Force{options->by_force}, std::cout, std::cerr);
  };
}

}  // namespace supervisorring::commands
