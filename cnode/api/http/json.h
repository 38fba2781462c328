// Terms as JSON: atoms and binaries become strings, tuples arrays; what JSON does not know is
// Erlang's text.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "supervisorring/term.h"

namespace supervisorring {

nlohmann::json to_json(const Term&);
// For people: an atom or a string without its quotes.
std::string text_of(const Term&);
// A string that is no UTF-8 is mended.
std::string text_of(const nlohmann::json&, int indent);

}  // namespace supervisorring
