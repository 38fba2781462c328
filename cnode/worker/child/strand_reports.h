// How a C++ child shows itself: in the log, to `sys`, and to the candidate of a handoff.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "otp/node/effect.h"
#include "supervisorring/term.h"

namespace supervisorring {

class ChildStrand;
struct StrandFault;

// ---- any thread ----

// Names the module, the class, the callback, the id and the supervisor.
std::string describe_callback(const ChildStrand&, const char* callback);
std::string log_prefix(const ChildStrand&);
// Returns what the child has logged in this turn, and then the line about the fault, which ends
// `what_ends`. REQUIRES: the faulting thread stands still.
std::vector<std::pair<LogLevel, std::string>> fault_lines(const StrandFault&,
                                                          const std::string& what_ends,
                                                          const std::string& stack);

// ---- the strand. A failure of save_state() goes to the caller and leaves the child running ----

// Answers sys:get_state/1 or sys:get_status/1.
void show_state(ChildStrand&, const Term& from, const Term& request);
// Answers kPreviewRequest.
void show_preview(ChildStrand&, const Term& from);

}  // namespace supervisorring
