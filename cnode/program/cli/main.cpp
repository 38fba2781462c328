// ringnode: the command line. Flags are checked here; each command has a file of its own.
#include <CLI/CLI.hpp>

#include <algorithm>
#include <cstring>
#include <iostream>
#include <span>

#include "program/cli/admin_commands.h"
#include "program/cli/backup_commands.h"
#include "program/cli/check_command.h"
#include "program/cli/child_commands.h"
#include "program/cli/cluster_commands.h"
#include "program/cli/command_files.h"
#include "program/cli/command_help.h"
#include "program/cli/message_commands.h"
#include "program/cli/node_flags.h"
#include "program/cli/place_command.h"
#include "program/cli/prebuilt.h"
#include "program/cli/restore_command.h"
#include "program/cli/run_command.h"
#include "program/cli/state_commands.h"
#include "program/files/data_directory.h"
#include "program/runtime/port_program.h"
#include "program/system/system.h"
#include "storage/postgres/schema.h"
#include "supervisorring/version.h"

namespace supervisorring {
namespace {

const std::string kVersionText = std::string("ringnode ") + kVersion +
                                 "\nerl_interface " SR_EI_VERSION "\ncompiler " SR_COMPILER;

// Overwrites each URL of a database, which may have a password, so that `ps` does not show it.
void hide_urls(std::span<char*> arguments) {
  for (char* const argument : arguments)
    if (char* const url = std::strstr(argument, "://"))
      std::fill(url + 3, url + std::strlen(url), '*');
}

// CLI11 quotes an argument that it does not expect.
std::string without_url(const std::string& text) {
  const std::size_t url = text.find("://");
  return url == std::string::npos ? text : text.substr(0, url) + "://...";
}

void add_admin_flags(CLI::App& command, AdminOptions& options) {
  command.add_option("--name", options.name, "the node to ask: name@host")->required();
  command.add_option("--cookie-file", options.cookie_file,
                     "cookie file (default: $RELEASE_COOKIE, then ~/.erlang.cookie)");
  command.add_option("--epmd-port", options.epmd_port, "default: $ERL_EPMD_PORT, then 4369")
      ->check(CLI::Range(1, 65535));
  add_node_port(command, options.node_port);
  add_tls(command, options.tls);
  command.add_option("--timeout", options.timeout, "time to wait for an answer")
      ->transform(in_ms());
}

CLI::App* add_place(CLI::App& app, PlaceOptions& options) {
  CLI::App* place =
      app.add_subcommand("place", "read one term per line and print its owner, offline");
  place->add_option("--members", options.members, "the up members: a@h,b@h; one of weight 2 twice")
      ->required();
  place->add_option("--otp", options.otp, "the OTP release of the members")
      ->transform(otp_release())
      ->required();
  place->add_option("--supervisor", options.supervisor,
                    "terms are ids of this supervisor's children; otherwise whole keys");
  return place;
}

struct ExplainOptions {
  AdminOptions node;
  std::string supervisor, id;
  bool as_term = false;
};

void add_child_arguments(CLI::App& command, ExplainOptions& options) {
  command.add_option("Sup", options.supervisor, "the supervisor, as MySup or my_sup")->required();
  command.add_option("Id", options.id, "the child's id")->required();
}

CLI::App* add_explain(CLI::App& app, ExplainOptions& options) {
  CLI::App* explain =
      app.add_subcommand("explain", "explain a child's placement and pending handoff");
  add_admin_flags(*explain, options.node);
  explain->add_flag("--term", options.as_term, "print the Erlang term instead");
  add_child_arguments(*explain, options);
  return explain;
}

CLI::App* add_child_command(CLI::App& app, const char* name, const char* what,
                            ExplainOptions& options) {
  CLI::App* command = app.add_subcommand(name, what);
  add_admin_flags(*command, options.node);
  add_child_arguments(*command, options);
  return command;
}

CLI::App* add_list(CLI::App& app, ExplainOptions& options) {
  CLI::App* command = app.add_subcommand("list", "print the ids that have a saved state");
  add_admin_flags(*command, options.node);
  command->add_option("Sup", options.supervisor, "the supervisor, as MySup or my_sup")->required();
  return command;
}

struct ExportOptions {
  AdminOptions node;
  std::string supervisor, path = "-";
};

CLI::App* add_export(CLI::App& app, ExportOptions& options) {
  CLI::App* command =
      app.add_subcommand("export", "write the saved states as JSON Lines, without activating them");
  add_admin_flags(*command, options.node);
  command->add_option("Sup", options.supervisor, "the supervisor, as MySup or my_sup")->required();
  command->add_option("File", options.path, "default: -, which is standard output");
  return command;
}

CLI::App* add_check(CLI::App& app, CheckOptions& options) {
  CLI::App* command = app.add_subcommand(
      "check", "list the saved states that C++ workers would refuse (a dry run)");
  add_admin_flags(*command, options.node);
  command
      ->add_option("--workers", options.workers, "shared object with C++ children; may be repeated")
      ->required()
      ->take_all()
      ->allow_extra_args(false);
  command->add_option("Sup", options.supervisor, "the supervisor, as MySup or my_sup")->required();
  return command;
}

CLI::App* add_messages(CLI::App& app, MessageOptions& options) {
  CLI::App* command =
      app.add_subcommand("messages", "list, retry or drop saved timers and messages");
  add_admin_flags(*command, options.node);
  command->add_option("Sup", options.supervisor, "the supervisor, as MySup or my_sup")->required();
  // CLI11 would take an empty id for none, and so for all servers.
  CLI::Option* const id = command->add_option_function<std::string>(
      "Id", [&options](const std::string& text) { options.id = text; },
      "a server; without it, all that are dead or overdue");
  CLI::Option* const retry =
      command->add_option("--retry", options.retry, "deliver the dead letter of this number again")
          ->needs(id);
  const std::vector<CLI::Option*> changes{
      retry,
      command->add_option("--drop", options.drop, "delete the entry of this number")->needs(id),
      command->add_flag("--drop-all", options.drop_all, "delete all entries of the server")
          ->needs(id),
      command->add_flag("--retry-dead", options.retry_dead, "deliver all dead letters again"),
      command->add_flag("--drop-dead", options.drop_dead, "delete all dead letters")};
  for (CLI::Option* const one : changes)
    for (CLI::Option* const other : changes)
      if (one != other) one->excludes(other);
  return command;
}

struct PlanOptions {
  AdminOptions node;
  std::vector<std::string> without, with;
  bool as_term = false;
};

CLI::App* add_plan(CLI::App& app, PlanOptions& options) {
  CLI::App* plan = app.add_subcommand(
      "plan", "print which children would move if members joined or left (a dry run)");
  add_admin_flags(*plan, options.node);
  plan->add_flag("--term", options.as_term, "print the Erlang term instead");
  plan->add_option("--without", options.without, "an up member that would be gone; may be repeated")
      ->take_all()
      ->allow_extra_args(false);
  plan->add_option("--with", options.with, "a node that would come up; may be repeated")
      ->take_all()
      ->allow_extra_args(false);
  return plan;
}

CLI::App* add_drain(CLI::App& app, AdminOptions& options, DrainOptions& how) {
  CLI::App* drain = app.add_subcommand(
      "drain", "hand off all children of a node, which gets none until undrain or a restart");
  add_admin_flags(*drain, options);
  drain->add_option("--rate", how.rate, "handoffs per second (default: no limit)")
      ->check(CLI::Range(1, 1'000'000));
  drain
      ->add_option("--wait", how.wait,
                   "time to wait until the node is empty (default: do not wait)")
      ->transform(in_ms());
  return drain;
}

struct SchemaOptions {
  std::string schema = CNodeOptions().store_schema, role;
};

CLI::App* add_schema(CLI::App& app, SchemaOptions& options) {
  CLI::App* command = app.add_subcommand(
      "schema", "print the SQL that creates or upgrades the tables in PostgreSQL, offline");
  const auto is_name = [](const std::string& name) -> std::string {
    return name.empty() || name.size() > 63 ? "expected a name of 1 to 63 bytes" : "";
  };
  command->add_option("--store-schema", options.schema, "default: supervisorring")->check(is_name);
  command->add_option("--role", options.role, "grant this role what a member needs")
      ->check(is_name);
  return command;
}

struct BackupOptions {
  AdminOptions node;
  std::string path;
};

CLI::App* add_backup(CLI::App& app, BackupOptions& options) {
  CLI::App* backup = app.add_subcommand(
      "backup", "write the dynamic children and the checkpoints of a running cluster to a file");
  add_admin_flags(*backup, options.node);
  backup
      ->add_option("File", options.path,
                   "a file, which is replaced when the backup is whole; a pipe; or -")
      ->required();
  return backup;
}

CLI::App* add_restore(CLI::App& app, RestoreOptions& options) {
  CLI::App* restore = app.add_subcommand(
      "restore", "add the children and checkpoints of a backup to a running cluster");
  add_admin_flags(*restore, options.node);
  restore->add_flag("--overwrite", options.overwrite,
                    "also replace checkpoints that the cluster has, and restart their children");
  restore->add_flag("--exact", options.exact,
                    "overwrite, and remove the states and children that the backup lacks");
  restore->add_flag("--paused", options.paused,
                    "leave all timers and messages paused until resume");
  restore->add_option("File", options.path, "a file of ringnode backup, a pipe, or -")->required();
  // CLI11 would take an empty name for none, and so for all.
  CLI::Option* const sup = restore->add_option_function<std::string>(
      "Sup", [&options](const std::string& text) { options.supervisor = text; },
      "restore only this supervisor");
  CLI::Option* const id = restore->add_option_function<std::string>(
      "Id", [&options](const std::string& text) { options.id = text; },
      "restore only this id of it");
  restore
      ->add_option_function<std::string>(
          "--as", [&options](const std::string& text) { options.new_name = text; },
          "rename: move the data of Sup to a supervisor of this name")
      ->needs(sup)
      ->excludes(id);
  return restore;
}

CLI::App* add_displaced(CLI::App& app, DisplacedOptions& options) {
  CLI::App* command = app.add_subcommand(
      "displaced", "list the states that a younger cluster held for ids of this one");
  add_admin_flags(*command, options.node);
  CLI::Option* const swap =
      command->add_flag("--swap", options.swap, "exchange them with the states that are in use");
  command->add_flag("--drop", options.drop, "delete them")->excludes(swap);
  // An empty name must not stand for all children.
  CLI::Option* const sup = command->add_option_function<std::string>(
      "Sup", [&options](const std::string& text) { options.supervisor = text; },
      "only for one child");
  sup->needs(command->add_option("Id", options.id, "its id, as the list shows it"));
  return command;
}

int main_with(int argc, char** argv) {
  CLI::App app{"A C++ node of an Erlang cluster: joins the ring, runs its share of the children.",
               "ringnode"};
  app.formatter(std::make_shared<GroupedHelp>());
  app.set_version_flag("--version", kVersionText);
  app.require_subcommand(1);
  // What is misspelt is also missing, and only that would be said.
  app.failure_message([](const CLI::App* failed, const CLI::Error& error) {
    const auto unknown = failed->remaining(true);
    return failed->get_name() + ": " +
           without_url(unknown.empty() ? error.what() : "unknown: " + unknown.front()) + " (see " +
           failed->get_name() + " --help)\n";
  });

  RunOptions run_options;
  PortOptions port_options;
  PlaceOptions place_options;
  AdminOptions status_options;
  AdminOptions leave_options;
  ExplainOptions explain_options;
  PlanOptions plan_options;
  bool as_term = false, as_json = false;
  LeaveOptions leave_how;
  const CLI::App* run_command = add_run(app, run_options);
  const CLI::App* port_command = add_port(app, port_options);
  std::string directory;
  const CLI::App* unlocked_command = add_unlocked(app, directory);
  const CLI::App* place_command = add_place(app, place_options);
  CLI::App* status_command =
      app.add_subcommand("status", "print what a running node sees: members, children, moves");
  add_admin_flags(*status_command, status_options);
  CLI::Option* const term_flag =
      status_command->add_flag("--term", as_term, "print the Erlang term instead");
  status_command->add_flag("--json", as_json, "print JSON instead")->excludes(term_flag);
  AdminOptions ready_options;
  CLI::App* ready_command =
      app.add_subcommand("ready", "exit with 0 if a node is ready for load, or print why not");
  add_admin_flags(*ready_command, ready_options);
  const CLI::App* explain_command = add_explain(app, explain_options);
  const std::pair<const CLI::App*, ChildCommand> child_commands[] = {
      {add_child_command(app, "terminate", "stop a child until the membership changes",
                         explain_options),
       ChildCommand::terminate},
      {add_child_command(app, "restart",
                         "start a child that is terminated, in backoff or quarantined",
                         explain_options),
       ChildCommand::restart},
      {add_child_command(app, "delete", "terminate a child, and delete it with its checkpoints",
                         explain_options),
       ChildCommand::remove}};
  const CLI::App* list_command = add_list(app, explain_options);
  const CLI::App* show_command =
      add_child_command(app, "show", "print the saved state of a child", explain_options);
  ExportOptions export_options;
  const CLI::App* export_command = add_export(app, export_options);
  CheckOptions check_options;
  const CLI::App* check_command = add_check(app, check_options);
  CLI::App* workers_command = app.add_subcommand(
      "workers", "load libraries of C++ workers and list their classes, offline");
  workers_command->add_option("File", check_options.workers, "a shared library")->required();
  MessageOptions message_options;
  const CLI::App* messages = add_messages(app, message_options);
  const CLI::App* plan_command = add_plan(app, plan_options);
  CLI::App* leave_command = app.add_subcommand(
      "leave", "make a node hand off its children and leave; a C node then exits");
  add_admin_flags(*leave_command, leave_options);
  leave_command->add_flag("--forget", leave_how.forget,
                          "leave permanently, and delete the data if other members have it");
  CLI::Option* const leave_timeout = add_leave_timeout(*leave_command, leave_how.timeout);
  CLI::Option* const wait =
      leave_command
          ->add_option("--wait", leave_how.wait,
                       "time to wait for the exit (default: 60s, or --leave-timeout plus 10s)")
          ->transform(in_ms());

  AdminOptions remove_options;
  std::string removed;
  CLI::App* remove_command = app.add_subcommand("remove", "remove a dead member from the ring");
  add_admin_flags(*remove_command, remove_options);
  remove_command->add_option("Member", removed, "name@host of that member")->required();
  bool by_force = false;
  remove_command->add_flag("--force", by_force,
                           "also without a quorum. Updates that only the removed members have are "
                           "lost, and if they still run, children run twice");
  AdminOptions bootstrap_options;
  CLI::App* bootstrap_command =
      app.add_subcommand("bootstrap", "found a cluster with this node and those connected to it");
  add_admin_flags(*bootstrap_command, bootstrap_options);
  DisplacedOptions displaced_options;
  const CLI::App* displaced_command = add_displaced(app, displaced_options);
  SchemaOptions schema_options;
  const CLI::App* schema_command = add_schema(app, schema_options);
  BackupOptions backup_options;
  const CLI::App* backup_command = add_backup(app, backup_options);
  RestoreOptions restore_options;
  const CLI::App* restore_command = add_restore(app, restore_options);
  AdminOptions pause_options;
  CLI::App* pause_command =
      app.add_subcommand("pause", "fire no timers and deliver no saved messages until resume");
  add_admin_flags(*pause_command, pause_options);
  CLI::App* resume_command = app.add_subcommand("resume", "end a pause of timers and messages");
  add_admin_flags(*resume_command, pause_options);

  AdminOptions drain_options, undrain_options;
  DrainOptions drain_how;
  const CLI::App* drain_command = add_drain(app, drain_options, drain_how);
  CLI::App* undrain_command =
      app.add_subcommand("undrain", "have a drained or cordoned node own children again");
  add_admin_flags(*undrain_command, undrain_options);
  CLI::App* cordon_command = app.add_subcommand(
      "cordon", "have a node keep its children and get no new ones, until uncordon or a restart");
  add_admin_flags(*cordon_command, undrain_options);
  CLI::App* uncordon_command = app.add_subcommand("uncordon", "the same as undrain");
  add_admin_flags(*uncordon_command, undrain_options);

  read_as_typed(app);
  std::vector<std::string> arguments = without_blank_flags(app, {argv + 1, argv + argc});
  hide_urls(std::span(argv, static_cast<std::size_t>(argc)));
  std::ranges::reverse(arguments);
  try {
    app.parse(std::move(arguments));
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() != 0 && argc > 1 && argv[1] == std::string_view("port"))
      return to_int(refuse_port(error.what()));
    return app.exit(error) == 0 ? to_int(ExitStatus::ok) : to_int(ExitStatus::usage);
  }
  if (*run_command) return to_int(run(std::move(run_options)));
  if (*port_command) return to_int(run_port(port_options));
  if (*unlocked_command)
    return to_int(DataDirectory::is_unlocked(directory) ? ExitStatus::ok : ExitStatus::data_dir);
  if (*place_command) return to_int(place(place_options, std::cin, std::cout, std::cerr));
  const StatusForm form = as_json   ? StatusForm::json
                          : as_term ? StatusForm::term
                                    : StatusForm::text;
  if (*status_command) return to_int(print_status(status_options, form, std::cout, std::cerr));
  if (*ready_command) return to_int(ready(ready_options, std::cout, std::cerr));
  if (*explain_command)
    return to_int(explain(explain_options.node, explain_options.supervisor, explain_options.id,
                          explain_options.as_term, std::cout, std::cerr));
  for (const auto& [command, change] : child_commands)
    if (*command)
      return to_int(change_child(explain_options.node, change, explain_options.supervisor,
                                 explain_options.id, std::cout, std::cerr));
  if (*list_command)
    return to_int(
        list_states(explain_options.node, explain_options.supervisor, std::cout, std::cerr));
  if (*show_command)
    return to_int(show_state(explain_options.node, explain_options.supervisor, explain_options.id,
                             std::cout, std::cerr));
  if (*export_command)
    return to_int(export_states(export_options.node, export_options.supervisor, export_options.path,
                                std::cout, std::cerr));
  if (*check_command) return to_int(check_states(check_options, std::cout, std::cerr));
  if (*workers_command) return to_int(list_classes(check_options.workers, std::cout, std::cerr));
  if (*messages) return to_int(messages_command(message_options, std::cout, std::cerr));
  if (*plan_command)
    return to_int(plan(plan_options.node, plan_options.without, plan_options.with,
                       plan_options.as_term, std::cout, std::cerr));
  if (*remove_command)
    return to_int(remove(remove_options, removed, Force{by_force}, std::cout, std::cerr));
  if (*bootstrap_command) return to_int(bootstrap(bootstrap_options, std::cout, std::cerr));
  if (*displaced_command) return to_int(displaced(displaced_options, std::cout, std::cerr));
  if (*schema_command) {
    std::cout << postgres::migration_script(schema_options.schema, schema_options.role);
    return to_int(ExitStatus::ok);
  }
  if (*backup_command)
    return to_int(backup(backup_options.node, backup_options.path, std::cout, std::cerr));
  if (*restore_command) return to_int(restore(restore_options, std::cout, std::cerr));
  if (*pause_command) return to_int(pause_deliveries(pause_options, std::cout, std::cerr));
  if (*resume_command) return to_int(resume_deliveries(pause_options, std::cout, std::cerr));
  if (*drain_command) return to_int(drain(drain_options, drain_how, std::cout, std::cerr));
  if (*cordon_command) return to_int(cordon(undrain_options, std::cout, std::cerr));
  for (const CLI::App* command : {undrain_command, uncordon_command})
    if (*command)
      return to_int(undrain(undrain_options, command->get_name(), std::cout, std::cerr));
  if (leave_timeout->count() > 0) leave_how.limited = true;
  if (leave_how.limited && wait->count() == 0)
    leave_how.wait = leave_how.timeout + std::chrono::seconds(10);
  return to_int(leave(leave_options, leave_how, std::cout, std::cerr));
}

// A command whose output is lost has failed.
int after_flushing(int status) {
  if (std::cout.flush() || status != to_int(ExitStatus::ok)) return status;
  std::cerr << "ringnode: cannot write standard output\n";
  return to_int(ExitStatus::data_dir);
}

}  // namespace

[[gnu::weak]] void prepare_prebuilt(std::span<char*> /*arguments*/) {}

}  // namespace supervisorring

int main(int argc, char** argv) {
  supervisorring::prepare_prebuilt({argv, static_cast<std::size_t>(argc)});
  supervisorring::os::tune_allocator();
  supervisorring::reserve_standard_streams();
  return supervisorring::after_flushing(supervisorring::main_with(argc, argv));
}
