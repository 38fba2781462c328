// The answer of supervisorring:status/0 (api/admin/status.h) as text for a terminal.
//
// The node may be of another version: keys that are missing or of another type are left out.
#pragma once

#include <string>

#include "supervisorring/term.h"

namespace supervisorring {

std::string status_text(const Term& status);

}  // namespace supervisorring
