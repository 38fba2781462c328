// The answers of supervisorring:explain/2 and plan/1 (api/admin/explain.h) as text for a terminal.
//
// The node may be of another version: fields that are missing or of another type are shown as `?`.
#pragma once

#include <string>

#include "supervisorring/term.h"

namespace supervisorring {

std::string explain_text(const Term& explained);
std::string plan_text(const Term& plan);

}  // namespace supervisorring
