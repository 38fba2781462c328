// The flags of the commands that maintain a node or change the membership.
#pragma once

#include "program/cli/admin_commands.h"
#include "program/cli/commands/admin_flags.h"

namespace supervisorring::commands {

inline Action add_drain(CLI::App& command) {
  const auto options = with_admin_flags<DrainOptions>(command);
  command.add_option("--rate", options->rate, "handoffs per second (default: no limit)")
      ->check(CLI::Range(1, 1'000'000));
  command
      .add_option("--wait", options->wait,
                  "time to wait until the node is empty (default: do not wait)")
      ->transform(in_ms());

  return [options] { drain(*options); };
}

inline Action add_undrain(CLI::App& command) {
  const auto options = with_admin_flags<NodeOnly>(command);
  return [options, name = command.get_name()] { undrain(options->node, name); };
}

inline Action add_leave(CLI::App& command) {
  const auto options = with_admin_flags<LeaveOptions>(command);
  command.add_flag("--forget", options->forget,
                   "leave permanently, and delete the data if other members have it");
  const CLI::Option* const timeout = add_leave_timeout(command, options->timeout);
  const CLI::Option* const wait =
      command
          .add_option("--wait", options->wait,
                      "time to wait for the exit (default: 60s, or --leave-timeout plus 10s)")
          ->transform(in_ms());

  return [options, timeout, wait] {
    LeaveOptions& how = *options;
    how.limited = timeout->count() > 0;
    if (how.limited && wait->count() == 0) how.wait = how.timeout + std::chrono::seconds(10);
    leave(how);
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

  return [options] { remove(options->node, options->member, Force{options->by_force}); };
}

}  // namespace supervisorring::commands
