#include "cluster/member/supervisor_definition.h"

#include <algorithm>
#include <cctype>

#include "otp/term/typed_id.h"

namespace supervisorring {

namespace {

// The first `sign` that is not inside quotes.
std::size_t find_unquoted(std::string_view text, char sign) {
  bool quoted = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (quoted && text[i] == '\\') ++i;
    else if (text[i] == '\'') quoted = !quoted;
    else if (text[i] == sign && !quoted) return i;
  }
  return std::string_view::npos;
}

}  // namespace

Result<Term> parse_name(std::string_view text) {
  while (!text.empty() && text.front() == ' ') text.remove_prefix(1);
  while (!text.empty() && text.back() == ' ') text.remove_suffix(1);
  const auto refused = [&](const std::string& why) {
    return Error{"expected a name as MySup or my_sup, got '" + std::string(text.substr(0, 200)) +
                 "'" + why};
  };
  const bool is_alias = !text.empty() && std::isupper(static_cast<unsigned char>(text[0])) &&
                        std::ranges::all_of(text, [](unsigned char c) {
                          return std::isalnum(c) || c == '_' || c == '.';
                        });
  if (is_alias)
    return atom((text.starts_with("Elixir.") ? "" : "Elixir.") + std::string(text.substr(0, 200)));
  const auto term = text.starts_with(':') ? parse_elixir_term(text) : parse_term(text);
  if (!term) return refused(": " + term.error());
  if (!term->is_atom()) return refused("");
  return *term;
}

Result<SupervisorDefinition> parse_supervisor_option(std::string_view text) {
  const std::size_t at = find_unquoted(text, '@');
  if (at == std::string_view::npos) {
    const auto name = parse_name(text);
    if (!name) return Error{"--supervisor: " + name.error()};
    return SupervisorDefinition{*name, RemoteDefinition{*name, {}, {}}};
  }
  const std::size_t equals = find_unquoted(text.substr(0, at), '=');
  const bool named = equals != std::string_view::npos;
  const auto module = parse_name(text.substr(named ? equals + 1 : 0, named ? at - equals - 1 : at));
  if (!module) return Error{"--supervisor: " + module.error()};
  const auto name = named ? parse_name(text.substr(0, equals)) : module;
  if (!name) return Error{"--supervisor: " + name.error()};
  const std::string_view rest = text.substr(at + 1);
  const std::size_t argument_at = find_unquoted(rest, '=');
  const std::string_view node = rest.substr(0, argument_at);
  const std::size_t host_at = node.find('@');
  if (host_at == std::string_view::npos || host_at == 0 || host_at + 1 == node.size() ||
      node.size() > 255)
    return Error{"--supervisor: expected a node such as dev1@127.0.0.1 after Module@, got '" +
                 std::string(node) + "'"};
  Term argument;
  if (argument_at != std::string_view::npos) {
    auto parsed = parse_term(rest.substr(argument_at + 1));
    if (!parsed) return Error{"--supervisor: Arg: " + parsed.error()};
    argument = *parsed;
  }
  return SupervisorDefinition{*name, RemoteDefinition{*module, atom(node), argument}};
}

}  // namespace supervisorring
