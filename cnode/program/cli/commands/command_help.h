// The layout of `ringnode --help`.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "program/cli/commands/table.h"

namespace supervisorring::commands {

// Lists the commands in the order of the table, and ends each page with examples.
class GroupedHelp final : public CLI::Formatter {
 public:
  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode) const override {
    std::string text;
    if (app->get_parent() != nullptr) return text;
    std::string_view group;
    for (const Command& each : kCommands) {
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
    for (const Command& each : kCommands)
      if (command == each.name && !each.group.empty())
        return "  ringnode " + command + " " + each.example + "\n";
    return "";
  }
};

}  // namespace supervisorring::commands
