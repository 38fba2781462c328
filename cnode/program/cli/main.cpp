// ringnode: the command line. commands/table.h lists the commands.
#include <CLI/CLI.hpp>

#include <algorithm>
#include <cstring>
#include <iostream>
#include <map>
#include <span>
#include <utility>

#include "program/cli/command_files.h"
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

// The layout of `ringnode --help`.
// It lists the commands in the order of the table, and ends each page with examples.
class GroupedHelp final : public CLI::Formatter {
 public:
  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode) const override {
    std::string text;
    if (app->get_parent() != nullptr) return text;
    std::string_view group;
    for (const commands::Command& each : commands::kCommands) {
      if (each.group.empty()) continue;
      if (std::exchange(group, each.group) != each.group) text += "\n" + std::string(group) + ":\n";
      std::string name = each.name;
      name.resize(kNameWidth, ' ');
      text += "  " + name + each.summary + "\n";
    }
    return text;
  }

  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override {
    std::string text = CLI::Formatter::make_help(app, std::move(name), mode);
    text.erase(text.find_last_not_of('\n') + 1);
    if (app->get_parent() == nullptr)
      return text + "\n\nExamples:\n" + example("status") + example("show") + example("export") +
             example("backup") + "\n`ringnode COMMAND --help` describes a command's flags.\n";
    const std::string own = example(app->get_name());
    return text + (own.empty() ? "\n" : "\n\nExample:\n" + own) +
           (app->get_option_no_throw("Id") != nullptr ? kAboutIds : "");
  }

 private:
  static constexpr std::size_t kNameWidth = 12;
  static constexpr const char* kAboutIds = R"(
Type an id as the application has it, such as 007, SKU42 or '{:user, 7}'. If both the number 42 and
the string "42" exist, write 42. or '"42"'. Put -- before an id that is also a flag.
)";

  static std::string example(const std::string& command) {
    for (const commands::Command& each : commands::kCommands)
      if (command == each.name && !each.group.empty())
        return "  ringnode " + command + " " + each.example + "\n";
    return "";
  }
};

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

  std::map<const CLI::App*, commands::Action> actions;
  for (const commands::Command& command : commands::kCommands) {
    CLI::App* const flags = app.add_subcommand(command.name, command.summary);
    actions.emplace(flags, command.add_flags(*flags));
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

  const CLI::App* const chosen = app.get_subcommands().front();
  try {
    return to_int(actions.at(chosen)());
  } catch (const admin::Refusal& refusal) {
    std::cerr << "ringnode " << chosen->get_name() << ": " << refusal.why << '\n';
    return to_int(refusal.status);
  }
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
