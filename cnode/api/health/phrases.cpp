#include "api/health/phrases.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstddef>
#include <ctime>

namespace supervisorring::phrase {
namespace {

constexpr std::size_t kNamesInASentence = 5;

std::string shell_word(const std::string& word) {
  const auto is_plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("_@.:-").find(c) != std::string_view::npos;
  };
  if (!word.empty() && std::ranges::all_of(word, is_plain)) return word;
  std::string quoted = "'";
  for (const char c : word) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return quoted + "'";
}

std::string time_text(std::int64_t ms) {
  if (ms < 1'000) return std::to_string(ms) + " ms";
  if (ms >= 120'000) return std::to_string(ms / 60'000) + " min";
  return std::to_string(ms / 1'000) + "." + std::to_string(ms % 1'000 / 100) + " s";
}

}  // namespace

std::string count(std::int64_t number, std::string_view one, std::string_view several) {
  std::string digits = std::to_string(number);
  for (std::size_t at = digits.size(); at > 3;) digits.insert(at -= 3, ",");
  return digits + " " + std::string(number == 1 ? one : several);
}

std::string names(const std::vector<std::string>& all) {
  std::string text;
  for (std::size_t i = 0; i < all.size() && i < kNamesInASentence; ++i)
    text += (i == 0 ? "" : i + 1 == all.size() ? " and " : ", ") + all[i];
  if (all.size() > kNamesInASentence)
    text += " and " + std::to_string(all.size() - kNamesInASentence) + " more";
  return text;
}

std::string utc(std::int64_t since_1970_ms) {
  const std::time_t seconds = since_1970_ms / 1000;
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  std::array<char, 40> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%FT%TZ", &parts)};
}

std::string command(const std::vector<std::string>& arguments) {
  std::string text = "ringnode";
  for (const std::string& argument : arguments) text += " " + shell_word(argument);
  return text;
}

std::string load(const Term& figures) {
  const auto figure = [&](const char* key) -> std::int64_t {
    const Term* const value = figures.is_map() ? figures.find(key) : nullptr;
    return value == nullptr ? 0 : value->as_int64().value_or(0);
  };
  const std::int64_t queued = figure("queued"), running = figure("running_ms");
  std::string text = queued == 0 ? "no queue" : count(queued, "queued request", "queued requests");
  if (const std::int64_t open = figure("open_calls"); open > queued + 1)
    text += ", " + count(open, "open call", "open calls");
  if (running > 0) text += "; a callback has been running for " + time_text(running);
  if (const std::int64_t slowest = figure("slowest_ms"); slowest > running)
    text += "; the slowest callback took " + time_text(slowest);
  if (const std::int64_t late = figure("late_ms"); late > 0)
    text += "; saved messages arrive " + time_text(late) + " late";
  return text;
}

}  // namespace supervisorring::phrase
