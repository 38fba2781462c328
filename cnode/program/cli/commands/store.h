// The flags of the commands that manage the store.
#pragma once

#include <iostream>

#include "program/cli/backup_commands.h"
#include "program/cli/commands/admin_flags.h"
#include "program/cli/restore_command.h"
#include "storage/postgres/schema.h"

namespace supervisorring::commands {

inline Action add_backup(CLI::App& command) {
  const auto options = with_admin_flags<BackupOptions>(command);
  command.add_flag("--strict", options->strict,
                   "fail if the backup is empty or possibly stale (the default)");
  command.add_flag_callback(
      "--no-strict", [options] { options->strict = false; }, "write it anyway");
  command
      .add_option("File", options->path,
                  "a file, which is replaced when the backup is whole; a pipe; or -")
      ->required();

  return [options] { backup(*options); };
}

inline Action add_restore(CLI::App& command) {
  const auto options = with_admin_flags<RestoreOptions>(command);
  command.add_flag("--overwrite", options->overwrite,
                   "also replace checkpoints that the cluster has, and restart their children");
  command.add_flag("--exact", options->exact,
                   "overwrite, and remove the states and children that the backup lacks");
  command.add_flag("--paused", options->paused,
                   "leave all timers and messages paused until resume");
  command.add_option("File", options->path, "a file of ringnode backup, a pipe, or -")->required();

  CLI::Option* const sup =
      add_optional(command, "Sup", options->supervisor, "restore only this supervisor");
  CLI::Option* const id = add_optional(command, "Id", options->id, "restore only this id of it");
  add_optional(command, "--as", options->new_name,
               "rename: move the data of Sup to a supervisor of this name")
      ->needs(sup)
      ->excludes(id);

  return [options] { restore(*options); };
}

inline Action add_displaced(CLI::App& command) {
  const auto options = with_admin_flags<DisplacedOptions>(command);
  CLI::Option* const swap =
      command.add_flag("--swap", options->swap, "exchange them with the states that are in use");
  command.add_flag("--drop", options->drop, "delete them")->excludes(swap);
  CLI::Option* const sup = add_optional(command, "Sup", options->supervisor, "only for one child");
  sup->needs(command.add_option("Id", options->id, "its id, as the list shows it"));

  return [options] { displaced(*options); };
}

inline Action add_schema(CLI::App& command) {
  struct Options {
    std::string schema = CNodeOptions().store_schema, role;
  };
  const auto options = std::make_shared<Options>();
  const auto is_name = [](const std::string& name) -> std::string {
    return name.empty() || name.size() > 63 ? "expected a name of 1 to 63 bytes" : "";
  };
  command.add_option("--store-schema", options->schema, "default: supervisorring")->check(is_name);
  command.add_option("--role", options->role, "grant this role what a member needs")
      ->check(is_name);

  return [options] { std::cout << postgres::migration_script(options->schema, options->role); };
}

}  // namespace supervisorring::commands
