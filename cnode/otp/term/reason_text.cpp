#include "otp/term/reason_text.h"

#include <algorithm>
#include <cstddef>

#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

constexpr std::size_t kShortReasonBytes = 120;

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

// Returns the length of the term that the text begins with, up to the comma or bracket after it.
std::size_t printed_length(std::string_view text) {
  int depth = 0;
  char quote = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '\\') ++i;
    else if (quote != 0) quote = c == quote ? '\0' : quote;
    else if (c == '"' || c == '\'') quote = c;
    else if (c == '{' || c == '[') ++depth;
    else if (depth == 0 && (c == ',' || c == '}' || c == ']')) return i;
    else if (c == '}' || c == ']') --depth;
  }
  return text.size();
}

struct PrintedMap {
  std::size_t length = 2;
  bool is_whole = false, is_exception = false;
  std::string name, message;  // each as "KEY => VALUE,"

  // REQUIRES: the text begins with "#{".
  explicit PrintedMap(std::string_view text) {
    while (!is_whole && length < text.size()) {
      const std::string entry(text.substr(length, printed_length(text.substr(length))));
      if (entry.starts_with("'__struct__' => ")) name = entry + ",";
      if (entry.starts_with("message => <<\"")) message = entry + ",";
      is_exception = is_exception || entry == "'__exception__' => true";
      length += entry.size();
      is_whole = length < text.size() && text[length++] == '}';
    }
  }
};

// The part of a map that is cut off may have the name of a struct.
std::string without_structs(std::string_view text) {
  std::string shown;
  char quote = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (quote == 0 && text.substr(i).starts_with("#{")) {
      if (const PrintedMap map(text.substr(i)); !map.is_whole || !map.name.empty()) {
        shown += "#{" + map.name + (map.is_exception ? map.message : "") + "...}";
        i += map.length - 1;
        continue;
      }
    }
    const char c = text[i];
    shown += c;
    if (c == '\\') shown += text.substr(++i, 1);
    else if (quote != 0) quote = c == quote ? '\0' : quote;
    else if (c == '"' || c == '\'') quote = c;
  }
  return shown;
}

// A tag is an atom or the name of a struct, alone or as the first element of a tuple.
std::string tag_in(std::string_view text) {
  const std::size_t depth = std::min(text.find_first_not_of('{'), text.size());
  const std::string_view first = text.substr(depth, printed_length(text.substr(depth)));
  std::string shown(depth, '{');
  if (first.starts_with("#{")) shown += "#{" + PrintedMap(first).name + "...}";
  else if (first.find_first_of("'abcdefghijklmnopqrstuvwxyz") == 0) shown += first;
  else return "...";
  for (std::size_t i = 0; i < depth; ++i) shown += ",...}";
  return shown;
}

}  // namespace

// A C++ server has no format_status/1.
std::string redacted(std::string_view printed, Disclosure disclosure) {
  if (disclosure == Disclosure::all_but_structs || printed.starts_with("{cpp_exception,"))
    return without_structs(printed);
  return tag_in(without_stack(printed));
}

std::string redacted_message(BytesView encoded, Disclosure disclosure) {
  const Result<Term> message = decode_whole(encoded);
  return message ? redacted(to_text(*message, 300), disclosure) : message.error();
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
  return shortened(text.empty() ? reason : text, kShortReasonBytes);
}

std::string shortened(std::string_view text, std::size_t bytes) {
  if (text.size() <= bytes) return std::string(text);
  while (bytes > 0 && (static_cast<unsigned char>(text[bytes]) & 0xC0U) == 0x80U) --bytes;
  return std::string(text.substr(0, bytes)) + "...";
}

}  // namespace supervisorring
