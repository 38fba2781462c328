// Command: one command of ringnode. table.h lists them all.
//
// Everything in this folder is inline and part of main.cpp, since each source that includes CLI11
// takes long to compile. The work of a command is in a source of the folder above.
#pragma once

#include <CLI/CLI.hpp>

#include <functional>
#include <iostream>
#include <memory>
#include <string_view>

#include "supervisorring/exit_status.h"

namespace supervisorring::commands {

// An action owns the variables that its flags are parsed into, and runs after the parsing.
using Action = std::function<ExitStatus()>;

struct Command {
  const char* name;
  std::string_view group;  // `ringnode --help` omits a command without one.
  const char* summary;
  const char* example;  // It is what follows the command's name.
  Action (*add_flags)(CLI::App&);
};

}  // namespace supervisorring::commands
