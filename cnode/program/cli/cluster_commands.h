// `ringnode bootstrap` and `ringnode displaced`.
#pragma once

#include <iosfwd>
#include <optional>
#include <string>

#include "program/cli/admin_commands.h"

namespace supervisorring {

struct DisplacedOptions {
  AdminOptions node;
  std::optional<std::string> supervisor;  // nullopt: all children
  std::string id;
  bool swap = false, drop = false;
};

ExitStatus bootstrap(const AdminOptions&, std::ostream& out, std::ostream& errors);
ExitStatus displaced(const DisplacedOptions&, std::ostream& out, std::ostream& errors);

}  // namespace supervisorring
