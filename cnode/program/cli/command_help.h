// The groups and the examples of `ringnode --help`. Only main.cpp includes it, since CLI11 takes
// long to compile.
#pragma once

#include <CLI/CLI.hpp>

#include <array>
#include <string>
#include <string_view>
#include <utility>

namespace supervisorring {

struct CommandHelp {
  std::string_view group;
  const char* name;
  const char* example;  // It is what follows the command's name.
};

inline constexpr auto kCommandHelp = std::to_array<CommandHelp>({
    {"Run a node", "run", "--name cpp1@10.0.0.6 --join app@10.0.0.5 --supervisor Orders"},
    {"Run a node", "workers", "./liborders.so"},
    {"Inspect a cluster", "status", "--name app@10.0.0.5"},
    {"Inspect a cluster", "ready", "--name app@10.0.0.5"},
    {"Inspect a cluster", "explain", "--name app@10.0.0.5 Orders order-17"},
    {"Inspect a cluster", "plan", "--name app@10.0.0.5 --without app@10.0.0.6"},
    {"Inspect a cluster", "place", "--members a@h,b@h --otp 27 --supervisor Orders < ids.txt"},
    {"Read saved data", "list", "--name app@10.0.0.5 Orders"},
    {"Read saved data", "show", "--name app@10.0.0.5 Orders order-17"},
    {"Read saved data", "export", "--name app@10.0.0.5 Orders | jq .state"},
    {"Read saved data", "messages", "--name app@10.0.0.5 Orders order-17"},
    {"Read saved data", "check", "--name app@10.0.0.5 --workers ./liborders.so Orders"},
    {"Change a child", "terminate", "--name app@10.0.0.5 Orders order-17"},
    {"Change a child", "restart", "--name app@10.0.0.5 Orders order-17"},
    {"Change a child", "delete", "--name app@10.0.0.5 Orders order-17"},
    {"Maintain a node", "drain", "--name app@10.0.0.5 --wait 300s"},
    {"Maintain a node", "undrain", "--name app@10.0.0.5"},
    {"Maintain a node", "cordon", "--name app@10.0.0.5"},
    {"Maintain a node", "uncordon", "--name app@10.0.0.5"},
    {"Change the membership", "bootstrap", "--name app@10.0.0.5"},
    {"Change the membership", "leave", "--name app@10.0.0.5"},
    {"Change the membership", "remove", "--name app@10.0.0.5 app@10.0.0.6"},
    {"Manage the store", "backup", "--name app@10.0.0.5 - | gzip > ring.backup.gz"},
    {"Manage the store", "restore", "--name app@10.0.0.5 <(zcat ring.backup.gz)"},
    {"Manage the store", "pause", "--name app@10.0.0.5"},
    {"Manage the store", "resume", "--name app@10.0.0.5"},
    {"Manage the store", "displaced", "--name app@10.0.0.5"},
    {"Manage the store", "schema", "--role app | psql \"$DATABASE_URL\""},
});

// Lists the commands in the order of the table, and ends each page with examples.
class GroupedHelp final : public CLI::Formatter {
 public:
  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode) const override {
    std::string text;
    if (app->get_parent() != nullptr) return text;
    std::string_view group;
    for (const CommandHelp& help : kCommandHelp) {
      if (std::exchange(group, help.group) != help.group) text += "\n" + std::string(group) + ":\n";
      std::string name = help.name;
      name.resize(kNameWidth, ' ');
      text += "  " + name + app->get_subcommand(help.name)->get_description() + "\n";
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
the string "42" exist, write 42. or '"42"'. Put -- before an id that begins with a dash.
)";

  static std::string example(const std::string& command) {
    for (const CommandHelp& help : kCommandHelp)
      if (command == help.name) return "  ringnode " + command + " " + help.example + "\n";
    return "";
  }
};

}  // namespace supervisorring
