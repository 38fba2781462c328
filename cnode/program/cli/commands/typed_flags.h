// Flags whose values are read as people type them (program/files/typed_values.h). As in a BEAM's
// configuration, a blank value leaves the default.
#pragma once

#include <CLI/CLI.hpp>

#include "program/files/typed_values.h"

namespace supervisorring {

inline std::string unpadded(const std::string& text) { return std::string(without_padding(text)); }

// Each use of the flag adds one value.
inline CLI::Option* add_repeated(CLI::App& command, const char* name,
                                 std::vector<std::string>& target, const char* help = "") {
  return command.add_option(name, target, help)->take_all()->allow_extra_args(false);
}

// `read` stores the value, or returns false.
inline CLI::Option* add_typed(CLI::App& command, const std::string& name, const std::string& help,
                              const std::string& expected,
                              const std::function<bool(const std::string&)>& read) {
  const auto take = [=](const std::string& text) {
    if (!typed_text(text).empty() && !read(text))
      throw CLI::ValidationError(name, "expected " + expected + ", got " + unpadded(text));
  };
  return command.add_option_function<std::string>(name, take, help);
}

template <class Number>
void add_number(CLI::App& command, const char* name, Number& target, std::int64_t least,
                std::int64_t most, const std::string& help) {
  const auto read = [&target, least, most](const std::string& text) {
    const auto number = typed_number(text);
    if (!number || *number < least || *number > most) return false;
    target = static_cast<Number>(*number);
    return true;
  };
  const std::string range = std::to_string(least) + " to " + std::to_string(most);
  add_typed(command, name, help, "an integer from " + range, read)->type_name("N");
}

struct TimeRange {
  std::string least, most;
  std::chrono::milliseconds unit = {};  // of a bare number, if that is allowed
};

template <class Length>
CLI::Option* add_time(CLI::App& command, const char* name, Length& target, const TimeRange& range,
                      const std::string& help) {
  const auto read = [&target, range](const std::string& text) {
    const auto time = typed_time(text, range.unit);
    if (!time || time < typed_time(range.least) || time > typed_time(range.most)) return false;
    target = std::chrono::ceil<Length>(*time);
    return true;
  };
  const std::string expected =
      "a time from " + range.least + " to " + range.most + ", such as 30s or 5m";
  return add_typed(command, name, help, expected, read)->type_name("TIME");
}

inline void add_choice(CLI::App& command, const char* name, std::string& target,
                       std::initializer_list<const char*> words, const std::string& help) {
  const std::vector<std::string> choices(words.begin(), words.end());
  std::string listed;
  for (const std::string& each : choices) listed += (listed.empty() ? "" : ", ") + each;
  add_typed(command, name, help, "one of " + listed, [&target, choices](const std::string& text) {
    target = typed_word(text);
    return std::ranges::count(choices, target) > 0;
  });
}

// Turns a time into its milliseconds.
inline CLI::Validator in_ms() {
  const auto read = [](std::string& text) -> std::string {
    const auto time = typed_time(text);
    if (!time) return "expected a time such as 500ms, 30s or 5m, got " + text;
    text = std::to_string(time->count());
    return {};
  };
  return {read, "TIME"};
}

// Leaves out each flag with a blank value, as `--exact=$UNSET` gives. CLI11 would take that for
// `--exact`, and for a flag that needs a value it would take the next argument.
inline std::vector<std::string> without_blank_flags(const CLI::App& app,
                                                    const std::vector<std::string>& arguments) {
  const auto commands = app.get_subcommands([&](const CLI::App* each) {
    return !arguments.empty() && each->get_name() == arguments.front();
  });
  if (commands.empty()) return arguments;

  // A node judges these itself. Without the first two it would admit everybody, and data may exist
  // under the literal spelling of the others.
  static constexpr std::array kKept{"--allow", "--operators", "--data-dir", "--store",
                                    "--store-schema"};
  const bool is_node = arguments.front() == "run" || arguments.front() == "port";

  std::vector<std::string> kept;
  auto next = arguments.begin();
  while (next != arguments.end() && *next != "--") {
    const auto first = next++;
    const std::size_t equals = first->find('=');
    const std::string name = first->substr(0, equals);
    const CLI::Option* const option =
        name.starts_with("--") ? commands.front()->get_option_no_throw(name) : nullptr;

    std::optional<std::string> value;
    if (option != nullptr && equals != std::string::npos) value = first->substr(equals + 1);
    else if (option != nullptr && option->get_items_expected_min() > 0 && next != arguments.end())
      value = *next++;

    if (!value || !typed_text(*value).empty()) kept.insert(kept.end(), first, next);
    // A rename without its --as would be a restore over the old name.
    else if (is_node ? std::ranges::count(kKept, name) > 0 : name == "--as")
      kept.insert(kept.end(), {name, *value});
  }
  kept.insert(kept.end(), next, arguments.end());
  return kept;
}

// Removes the white space around the values of all flags. A node does that itself, since its data
// may exist under the literal spelling.
inline void read_as_typed(CLI::App& app) {
  const auto is_no_node = [](CLI::App* command) {
    return command->get_name() != "run" && command->get_name() != "port";
  };
  for (CLI::App* const command : app.get_subcommands(is_no_node))
    for (CLI::Option* const option : command->get_options())
      if (option->nonpositional()) option->transform(unpadded);
}

}  // namespace supervisorring
