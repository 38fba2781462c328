// Command: one command of ringnode. table.h lists them all.
//
// Everything in this folder is inline and part of main.cpp, since each source that includes CLI11
// takes long to compile. The work of a command is in a source of the folder above.
#pragma once

#include <CLI/CLI.hpp>

#include <functional>
#include <memory>
#include <string_view>
#include <type_traits>

#include "supervisorring/exit_status.h"

namespace supervisorring::commands {

// An action owns the variables that its flags are parsed into, and runs after the parsing.
// One that returns no status succeeds unless it throws admin::Refusal.
class Action {
 public:
  template <class Work>
  Action(Work work)
      : run_([work] {  // NOLINT: implicit by design
          if constexpr (std::is_void_v<decltype(work())>) {
            work();
            return ExitStatus::ok;
          } else {
            return work();
          }
        }) {}

  ExitStatus operator()() const { return run_(); }

 private:
  std::function<ExitStatus()> run_;
};

struct Command {
  const char* name;
  std::string_view group;  // `ringnode --help` omits a command without one.
  const char* summary;
  const char* example;  // It is what follows the command's name.
  Action (*add_flags)(CLI::App&);
};

}  // namespace supervisorring::commands
