// `ringnode bootstrap` and `ringnode displaced`.
#pragma once

#include <iosfwd>
#include <string>

#include "program/cli/admin_commands.h"

namespace supervisorring {

struct DisplacedOptions {
  AdminOptions node;
  std::string supervisor, id;  // empty: all children
  bool swap = false, drop = false;
};

ExitStatus bootstrap(const AdminOptions&, std::ostream& out, std::ostream& errors);
ExitStatus displaced(const DisplacedOptions&, std::ostream& out, std::ostream& errors);

}  // namespace supervisorring
