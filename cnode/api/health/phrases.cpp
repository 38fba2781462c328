#include "api/health/phrases.h"

#include <algorithm>
#include <cctype>
#include <cstddef>

namespace supervisorring::phrase {
namespace {

constexpr std::size_t kNamesInASentence = 5, kShortReasonBytes = 120;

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

// Returns what follows `opening`, up to the closing quote or the end.
std::string quoted_after(std::string_view text, std::string_view opening, char quote) {
  const std::size_t found = text.find(opening);
  if (found == std::string_view::npos) return {};
  std::string inside;
  for (std::size_t i = found + opening.size(); i < text.size() && text[i] != quote; ++i) {
    const bool is_escape = text[i] == '\\' && i + 1 < text.size();
    if (is_escape) ++i;
    inside += is_escape && text[i] == 'n' ? ' ' : text[i];
  }
  return inside;
}

// Returns the Reason of {Reason, [{Module, ...} | _]}, and any other text whole.
std::string_view without_stack(std::string_view text) {
  int depth = 0;
  char quote = 0;
  for (std::size_t i = 0; i < text.size() && text[0] == '{'; ++i) {
    const char c = text[i];
    if (c == '\\') ++i;
    else if (quote != 0) quote = c == quote ? '\0' : quote;
    else if (c == '"' || c == '\'') quote = c;
    else if (c == '{' || c == '[') ++depth;
    else if (c == '}' || c == ']') --depth;
    else if (depth == 1 && text.substr(i).starts_with(",[{")) return text.substr(1, i - 1);
  }
  return text;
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
  return text;
}

std::string short_reason(std::string_view printed) {
  const std::string_view reason = without_stack(printed);
  std::string text;
  if (reason.starts_with("#{") || reason.starts_with("{#{")) {
    text = quoted_after(reason, "'__struct__' => 'Elixir.", '\'');
    const std::string message = quoted_after(reason, "message => <<\"", '"');
    if (!text.empty() && !message.empty()) text += ": " + message;
  } else if (reason.starts_with("{cpp_exception,")) {
    text = quoted_after(reason, "\"", '"');
  }
  if (text.empty()) text = reason;
  if (text.size() <= kShortReasonBytes) return text;
  std::size_t end = kShortReasonBytes;
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xC0U) == 0x80U) --end;
  return text.substr(0, end) + "...";
}

}  // namespace supervisorring::phrase
