#include "program/files/typed_values.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/algorithm/string/case_conv.hpp>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include "otp/term/number_text.h"

namespace supervisorring {
namespace {

struct TimeUnit {
  std::string_view name;
  double milliseconds;
};
constexpr std::array<TimeUnit, 5> kTimeUnits{
    {{"ms", 1}, {"s", 1e3}, {"m", 60e3}, {"h", 3'600e3}, {"d", 86'400e3}}};
// A century can still be added to a clock that counts nanoseconds.
constexpr double kLongestTypedMs = 36'500 * 86'400e3;

// Removes the leading characters of that set from `text`.
std::string_view take_leading(std::string_view& text, const char* characters) {
  const std::string_view taken = text.substr(0, text.find_first_not_of(characters));
  text.remove_prefix(taken.size());
  return taken;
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
  std::string word(typed_text(text));
  boost::algorithm::to_lower(word, std::locale::classic());
  if (word.starts_with(':')) word.erase(0, 1);
  std::ranges::replace(word, '_', '-');
  return word;
}

std::optional<std::int64_t> typed_number(std::string_view text) {
  text = typed_text(text);
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || number < 0) return std::nullopt;
  return number;
}

std::optional<std::chrono::milliseconds> typed_time(std::string_view text,
                                                    std::chrono::milliseconds unit) {
  const auto bare = typed_number(text);
  std::string_view rest = typed_text(text);
  if (rest.empty() || (bare > 0 && unit.count() == 0)) return std::nullopt;
  double sum = static_cast<double>(bare.value_or(0)) * static_cast<double>(unit.count());
  while (!bare && !rest.empty()) {
    const auto count = detail::float_from_text(take_leading(rest, "0123456789."));
    const auto* const found =
        std::ranges::find(kTimeUnits, take_leading(rest, "dhms"), &TimeUnit::name);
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

}  // namespace supervisorring
