#include "otp/term/typed_id.h"

#include <string>
#include <vector>

namespace supervisorring {
namespace {

// Rewrites Elixir's literals as Erlang's, and leaves the checks to parse_term().
class ElixirTranslator {
 public:
  explicit ElixirTranslator(std::string_view text) : in_(text) {}

  // nullopt: the text has something that is no literal.
  std::optional<std::string> run() {
    if (in_.ends_with('.')) return std::nullopt;
    while (!in_.empty())
      if (!translate_token()) return std::nullopt;
    return out_;
  }

 private:
  struct Container {
    bool is_map = false;
    bool in_pair = false;  // of a keyword list, which is open as a tuple
  };

  static bool is_digit(char c) { return c >= '0' && c <= '9'; }
  static bool is_upper(char c) { return c >= 'A' && c <= 'Z'; }
  static bool is_in_word(char c) {
    return is_digit(c) || is_upper(c) || (c >= 'a' && c <= 'z') ||
           std::string_view("_.@?!").find(c) != std::string_view::npos ||
           static_cast<unsigned char>(c) >= 0x80;
  }
  static std::string quoted_as(char quote, std::string_view content) {
    std::string text(1, quote);
    for (std::size_t i = 0; i < content.size(); ++i) {
      if (content[i] == quote) text += '\\';
      else if (content[i] == '\\' && i + 1 < content.size()) text += content[i++];
      text += content[i];
    }
    return text + quote;
  }
  static std::string alias_atom(std::string_view name) {
    return quoted_as('\'', (name.starts_with("Elixir.") ? "" : "Elixir.") + std::string(name));
  }

  bool skip(std::string_view token) {
    if (!in_.starts_with(token)) return false;
    in_.remove_prefix(token.size());
    return true;
  }
  std::string_view take_word() {
    std::size_t size = 0;
    while (size < in_.size() && is_in_word(in_[size])) ++size;
    const std::string_view word = in_.substr(0, size);
    in_.remove_prefix(size);
    return word;
  }
  // Returns what stands between the quotes, with its escapes.
  std::optional<std::string_view> take_quoted() {
    for (std::size_t end = 1; end < in_.size(); end += in_[end] == '\\' ? 2 : 1) {
      if (in_[end] != in_[0]) continue;
      const std::string_view content = in_.substr(1, end - 1);
      in_.remove_prefix(end + 1);
      return content;
    }
    return std::nullopt;
  }

  bool translate_token() {
    if (in_.starts_with("~c\"")) return skip("~c") && translate_quoted('"');
    if (in_.starts_with(":\"")) return skip(":") && translate_quoted('\'');
    if (in_[0] == '\'') return translate_quoted('"');
    if (in_[0] == '"') return translate_string();
    if (skip("%")) return open_map();
    if (skip(":")) {
      const std::string_view name = take_word();
      out_ += quoted_as('\'', name);
      return !name.empty();
    }
    if (is_in_word(in_[0])) return translate_word(take_word());
    translate_sign(in_[0]);
    in_.remove_prefix(1);
    return true;
  }

  bool translate_quoted(char quote) {
    const auto content = take_quoted();
    if (content) out_ += quoted_as(quote, *content);
    return content.has_value();
  }

  bool translate_string() {
    const auto content = take_quoted();
    if (!content) return false;
    if (skip(": ")) return translate_key(*content);
    const std::string segment = quoted_as('"', *content) + "/utf8";
    out_ += in_binary_ ? segment : "<<" + segment + ">>";
    return true;
  }

  bool translate_word(std::string_view word) {
    if (skip(": ")) return translate_key(word);
    if (is_upper(word[0])) {
      out_ += alias_atom(word);
      return true;
    }
    for (const char c : word)
      if (c != '_') out_ += c;
    return is_digit(word[0]) || word == "nil" || word == "true" || word == "false";
  }

  bool translate_key(std::string_view name) {
    if (open_.empty()) return false;
    Container& container = open_.back();
    container.in_pair = !container.is_map;
    out_ += container.is_map ? quoted_as('\'', name) + "=>" : "{" + quoted_as('\'', name) + ",";
    return true;
  }

  bool open_map() {
    const std::string_view module = take_word();
    if (!skip("{")) return false;
    open_.push_back({.is_map = true});
    out_ += "#{";
    if (!module.empty())
      out_ += "'__struct__'=>" + alias_atom(module) + (in_.starts_with('}') ? "" : ",");
    return true;
  }

  void translate_sign(char sign) {
    if (sign == '<' || sign == '>') in_binary_ = sign == '<';
    const bool closes = sign == ']' || sign == '}';
    if (!open_.empty() && (closes || (sign == ',' && !in_binary_)) && open_.back().in_pair) {
      open_.back().in_pair = false;
      out_ += '}';
    }
    if (closes && !open_.empty()) open_.pop_back();
    if (sign == '[' || sign == '{') open_.emplace_back();
    out_ += sign;
  }

  std::string_view in_;
  std::string out_;
  std::vector<Container> open_;
  bool in_binary_ = false;
};

}  // namespace

Result<Term> parse_elixir_term(std::string_view text) {
  const auto erlang = ElixirTranslator(text).run();
  if (auto term = erlang ? parse_term(*erlang) : Error{}) return term;
  return Error{"expected an Elixir literal"};
}

IdReadings read_id_both_ways(std::string_view text) {
  IdReadings readings;
  if (const auto term = parse_term(text)) readings.erlang = *term;
  if (const auto term = parse_elixir_term(text)) readings.elixir = *term;
  return readings;
}

Result<Term> read_id(std::string_view text) {
  auto erlang = parse_term(text);
  if (erlang) return erlang;
  if (auto elixir = parse_elixir_term(text)) return elixir;
  return Error{"Id " + std::string(text.substr(0, 200)) + ": " + erlang.error()};
}

}  // namespace supervisorring
