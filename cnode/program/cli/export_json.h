// Terms as the JSON of `ringnode export`. guides/reference/commands.md has the mapping, on which
// users rely.
//
// A map's key becomes its text if it is an atom or a UTF-8 binary, and is otherwise written in the
// syntax of Erlang. If two keys would have the same text, all keys of that map are written in that
// syntax. An integer of over 1,024 bytes, or a list, tuple or map that is nested more than 100
// deep, becomes a string in that syntax. A state that declares no version has version 1.
#pragma once

#include <string>

#include "supervisorring/term.h"

namespace supervisorring {

// The result is valid UTF-8 without a line break, whatever the term.
void append_json(const Term&, std::string& out);

}  // namespace supervisorring
