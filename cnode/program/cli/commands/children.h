// The flags of the commands that read saved data or change a child.
#pragma once

#include "program/cli/check_command.h"
#include "program/cli/child_commands.h"
#include "program/cli/commands/admin_flags.h"
#include "program/cli/message_commands.h"
#include "program/cli/state_commands.h"

namespace supervisorring::commands {

inline Action add_list(CLI::App& command) {
  struct Options {
    AdminOptions node;
    std::string supervisor;
  };
  const auto options = with_admin_flags<Options>(command);
  add_supervisor(command, options->supervisor);

  return [options] { list_states(options->node, options->supervisor); };
}

inline Action add_show(CLI::App& command) {
  const auto options = with_admin_flags<OneChild>(command);
  add_child_arguments(command, *options);

  return [options] { show_state(options->node, options->supervisor, options->id); };
}

inline Action add_export(CLI::App& command) {
  struct Options {
    AdminOptions node;
    std::string supervisor, path = "-";
  };
  const auto options = with_admin_flags<Options>(command);
  add_supervisor(command, options->supervisor);
  command.add_option("File", options->path, "default: -, which is standard output");

  return [options] { export_states(options->node, options->supervisor, options->path); };
}

inline Action add_messages(CLI::App& command) {
  const auto options = with_admin_flags<MessageOptions>(command);
  add_supervisor(command, options->supervisor);
  CLI::Option* const id = add_optional(command, "Id", options->id,
                                       "a server; without it, all that are dead or overdue");

  const std::vector<CLI::Option*> changes{
      command.add_option("--retry", options->retry, "deliver the dead letter of this number again")
          ->needs(id),
      command.add_option("--drop", options->drop, "delete the entry of this number")->needs(id),
      command.add_flag("--drop-all", options->drop_all, "delete all entries of the server")
          ->needs(id),
      command.add_flag("--retry-dead", options->retry_dead, "deliver all dead letters again"),
      command.add_flag("--drop-dead", options->drop_dead, "delete all dead letters")};
  for (CLI::Option* const one : changes)
    for (CLI::Option* const other : changes)
      if (one != other) one->excludes(other);

  return [options] { messages_command(*options); };
}

inline Action add_check(CLI::App& command) {
  const auto options = with_admin_flags<CheckOptions>(command);
  add_repeated(command, "--workers", options->workers,
               "shared object with C++ children; may be repeated")
      ->required();
  add_supervisor(command, options->supervisor);

  return [options] { check_states(*options); };
}

template <ChildCommand kChange>
Action add_change(CLI::App& command) {
  const auto options = with_admin_flags<OneChild>(command);
  add_child_arguments(command, *options);

  return [options] { change_child(options->node, kChange, options->supervisor, options->id); };
}

}  // namespace supervisorring::commands
