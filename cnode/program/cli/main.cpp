// ringnode: the command line. commands/table.h lists the commands.
#include <CLI/CLI.hpp>

#include <algorithm>
#include <cstring>
#include <iostream>
#include <map>
#include <span>

#include "program/cli/command_files.h"
#include "program/cli/commands/command_help.h"
#include "program/cli/commands/literal_arguments.h"
#include "program/cli/commands/table.h"
#include "program/cli/prebuilt.h"
#include "program/runtime/port_program.h"
#include "program/system/system.h"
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

int main_with(int argc, char** argv) {
  CLI::App app{"A C++ node of an Erlang cluster: joins the ring, runs its share of the children.",
               "ringnode"};
  app.formatter(std::make_shared<commands::GroupedHelp>());
  app.set_version_flag("--version", kVersionText);
  app.require_subcommand(1);
  // What is misspelt is also missing, and only that would be said.
  app.failure_message([](const CLI::App* failed, const CLI::Error& error) {
    const auto unknown = failed->remaining(true);
    return failed->get_name() + ": " +
           without_url(unknown.empty() ? error.what() : "unknown: " + unknown.front()) + " (see " +
           failed->get_name() + " --help)\n";
  });

  std::map<const CLI::App*, commands::Action> actions;
  for (const commands::Command& command : commands::kCommands) {
    CLI::App* const flags = app.add_subcommand(command.name, command.summary);
    actions[flags] = command.add_flags(*flags);
  }

  read_as_typed(app);
  std::vector<std::string> arguments = without_blank_flags(app, {argv + 1, argv + argc});
  hide_urls(std::span(argv, static_cast<std::size_t>(argc)));
  try {
    for (CLI::App* const command : app.get_subcommands({}))
      if (!arguments.empty() && command->get_name() == arguments.front())
        commands::mark_literal_arguments(*command, arguments);
    std::ranges::reverse(arguments);
    app.parse(std::move(arguments));
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() != 0 && argc > 1 && argv[1] == std::string_view("port"))
      return to_int(refuse_port(error.what()));
    return app.exit(error) == 0 ? to_int(ExitStatus::ok) : to_int(ExitStatus::usage);
  }
  return to_int(actions.at(app.get_subcommands().front())());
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
