// What a program of the BEAM writes and reads before its node runs.
#pragma once

#include <optional>
#include <string>

#include "supervisorring/exit_status.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

// Sets the signals and the standard streams up, so that only the BEAM ends this process.
void become_port();

void write_order(const Term& order);
// Tells the BEAM why the program does not start, and returns `status`.
ExitStatus refuse_start(ExitStatus status, const std::string& why);

struct FirstInput {
  Term term;
  Bytes rest;  // what was read behind it
};
// Returns nullopt if standard input has ended.
Result<std::optional<FirstInput>> read_first_input();

}  // namespace supervisorring
