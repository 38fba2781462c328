#include "api/http/json.h"

namespace supervisorring {

using nlohmann::json;

std::string text_of(const Term& term) {
  if (term.is_atom()) return std::string(term.atom_name());
  if (auto text = term.as_text()) return *std::move(text);
  return to_text(term);
}

json to_json(const Term& term) {
  if (term.is_atom("true")) return true;
  if (term.is_atom("false")) return false;
  if (term.is_atom("undefined") || term.is_atom("nil")) return nullptr;
  if (const auto number = term.as_int64()) return *number;
  if (term.is_real()) return term.to_double();
  if (term.is_map()) {
    json object = json::object();
    for (const auto& [key, value] : term.pairs()) object[text_of(key)] = to_json(value);
    return object;
  }
  if (term.is_nil() || term.is_proper_list() || term.is_tuple()) {
    json array = json::array();
    for (const Term& element : term.elements()) array.push_back(to_json(element));
    return array;
  }
  return text_of(term);
}

std::string text_of(const json& value, int indent) {
  return value.dump(indent, ' ', false, json::error_handler_t::replace) + "\n";
}

}  // namespace supervisorring
