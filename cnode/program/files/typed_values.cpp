#include "program/files/typed_values.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include "otp/term/number_text.h"

namespace supervisorring {
namespace {

struct TimeUnit {
  std::string_view names;
  double milliseconds;
};
constexpr std::array<TimeUnit, 5> kTimeUnits{{{" ms msec millisecond milliseconds ", 1},
                                              {" s sec secs second seconds ", 1e3},
                                              {" m min mins minute minutes ", 60e3},
                                              {" h hr hour hours ", 3'600e3},
                                              {" d day days ", 86'400e3}}};
// A century can still be added to a clock that counts nanoseconds.
constexpr double kLongestTypedMs = 36'500 * 86'400e3;

std::string in_lower_case(std::string_view text) {
  std::string lower(text);
  for (char& each : lower)
    if (each >= 'A' && each <= 'Z') each = static_cast<char>(each - 'A' + 'a');
  return lower;
}

// Removes the leading characters of that set from `text`, and the spaces that follow them.
std::string take_leading(std::string& text, const char* characters) {
  std::string taken = text.substr(0, text.find_first_not_of(characters));
  text.erase(0, text.find_first_not_of(' ', taken.size()));
  return taken;
}

template <class Number>
std::optional<Number> decimal_in(std::string text) {
  const auto is_digit = [](char each) { return each >= '0' && each <= '9'; };
  if (text.empty() || !is_digit(text.front()) || !is_digit(text.back())) return std::nullopt;
  std::erase(text, '_');
  if constexpr (std::is_same_v<Number, double>) {
    return detail::float_from_text(text);
  } else {
    Number number{};
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    return error == std::errc() && *end == '\0' ? std::optional(number) : std::nullopt;
  }
}

std::vector<std::string> items_between(const char* separators, std::string_view text) {
  std::vector<std::string> items;
  for (text = typed_text(text); !text.empty();) {
    const std::string_view item = text.substr(0, text.find_first_of(separators));
    if (!typed_text(item).empty()) items.emplace_back(typed_text(item));
    text.remove_prefix(std::min(item.size() + 1, text.size()));
  }
  return items;
}

bool names_a_file(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

}  // namespace

std::string typed_word(std::string_view text) {
  std::string word = in_lower_case(typed_text(text));
  if (word.starts_with(':')) word.erase(0, 1);
  std::ranges::replace(word, '_', '-');
  return word == "warn" ? "warning" : word;
}

std::optional<std::int64_t> typed_number(std::string_view text) {
  text = typed_text(text);
  return decimal_in<std::int64_t>(std::string(text.substr(text.starts_with('+') ? 1 : 0)));
}

std::optional<std::chrono::milliseconds> typed_time(std::string_view text,
                                                    std::chrono::milliseconds unit) {
  const auto bare = typed_number(text);
  std::string rest = in_lower_case(typed_text(text));
  if (rest.empty() || (bare > 0 && unit.count() == 0)) return std::nullopt;
  double sum = static_cast<double>(bare.value_or(0)) * static_cast<double>(unit.count());
  while (!bare && !rest.empty()) {
    const auto count = decimal_in<double>(take_leading(rest, "0123456789_."));
    const std::string name = ' ' + take_leading(rest, "abcdefghijklmnopqrstuvwxyz") + ' ';
    const auto* const found = std::ranges::find_if(kTimeUnits, [&](const TimeUnit& each) {
      return each.names.find(name) != std::string_view::npos;
    });
    if (!count || found == kTimeUnits.end()) return std::nullopt;
    sum += *count * found->milliseconds;
  }
  return std::chrono::milliseconds(std::llround(std::min(sum, kLongestTypedMs)));
}

std::vector<std::string> typed_list(const std::vector<std::string>& values) {
  std::vector<std::string> all;
  for (const std::string& value : values)
    for (std::string& item : items_between(", \t\r\n", value)) all.push_back(std::move(item));
  return all;
}

std::string intended_path(std::string_view text) {
  std::string path(typed_text(text));
  const char* const home = std::getenv("HOME");
  if (home == nullptr || *home == '\0' || !(path + '/').starts_with("~/")) return path;
  return home + path.substr(1);
}

std::string typed_path(const std::string& text) {
  return names_a_file(text) ? text : intended_path(text);
}

std::vector<std::string> typed_paths(const std::string& text) {
  if (const std::string whole = typed_path(text); names_a_file(whole)) return {whole};
  std::vector<std::string> paths = items_between(",\n", text);
  for (std::string& path : paths) path = typed_path(path);
  return paths;
}

Result<std::string_view> saved_text(std::string_view content) {
  if (content.starts_with("\xFF\xFE") || content.starts_with("\xFE\xFF"))
    return Error{" is saved as UTF-16: save it as UTF-8"};
  return content.substr(content.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
}

}  // namespace supervisorring
