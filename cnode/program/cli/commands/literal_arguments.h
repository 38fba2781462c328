// Keeps CLI11 from interpreting the arguments that are no flags, since an id can be any text.
//
// CLI11 would take `-hX3k` for `-h`, and `++` for the end of the command. So each such argument
// reaches it behind a mark, which the option that receives it removes.
#pragma once

#include <CLI/CLI.hpp>

#include <cctype>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace supervisorring::commands {

inline constexpr char kLiteralMark = '\0';  // No argument of a process can contain it.

// Returns the command's flag that the word names, or nullptr.
inline const CLI::Option* flag_named_by(const CLI::App& command, const std::string& word) {
  if (word.starts_with("--")) return command.get_option_no_throw(word.substr(0, word.find('=')));
  return word.starts_with('-') ? command.get_option_no_throw(word) : nullptr;
}

inline bool looks_like_flag(const std::string& word) {
  const std::size_t name = word.find_first_not_of('-');
  return (name == 1 || name == 2) && std::isalpha(static_cast<unsigned char>(word[name])) != 0;
}

// `words` begins with the command's name. Throws CLI::ValidationError for a word that has no place.
inline void mark_literal_arguments(CLI::App& command, std::vector<std::string>& words) {
  const std::vector<CLI::Option*> places =
      command.get_options([](CLI::Option* option) { return option->get_positional(); });
  if (places.empty()) return;
  for (CLI::Option* const option : places)
    option->transform([](const std::string& text) {
      return text.substr(text.starts_with(kLiteralMark) ? 1 : 0);
    });

  auto place = places.begin();
  bool have_flags_ended = false;
  // If a word is left over, an id that looks like a flag was probably meant as one.
  std::optional<std::string> misspelt;
  for (std::size_t at = 1; at < words.size(); ++at) {
    std::string& word = words[at];
    const bool is_id = place != places.end() && (*place)->get_name() == "Id";

    if (!have_flags_ended) {
      // As the last word it is the id, since a restore without one would cover all ids.
      have_flags_ended = word == "--" && !(is_id && at + 1 == words.size());
      if (have_flags_ended || (word == "-help" && !is_id)) continue;

      if (const CLI::Option* const flag = flag_named_by(command, word)) {
        if (flag->get_items_expected_min() > 0 && word.find('=') == std::string::npos) ++at;
        continue;
      }
      if (looks_like_flag(word) && !is_id) throw CLI::ValidationError("unknown: " + word);
      if (looks_like_flag(word)) misspelt = word;
    }

    if (place == places.end()) throw CLI::ValidationError("unknown: " + misspelt.value_or(word));
    word.insert(word.begin(), kLiteralMark);
    if ((*place)->get_items_expected_max() == 1) ++place;
  }
}

}  // namespace supervisorring::commands
