// Terms as the JSON of `ringnode export`. guides/reference.md has the mapping, on which users rely.
#pragma once

#include <string>

#include "supervisorring/term.h"

namespace supervisorring {

// The result is valid UTF-8 without a line break, whatever the term.
void append_json(const Term&, std::string& out);

}  // namespace supervisorring
