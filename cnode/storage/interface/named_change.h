// NamedChange: a child that was added to a supervisor's list, or removed from it.
#pragma once

#include <optional>
#include <vector>

#include "otp/supervisor/child_spec.h"

namespace supervisorring {

struct NamedChange {
  Term id;
  std::optional<SharedSpec> spec;  // nullopt: it is not named any more
};
using NamedChanges = std::vector<NamedChange>;

}  // namespace supervisorring
