// How a C++ child shows itself: in the log, to `sys`, and to the candidate of a handoff.
#pragma once

#include <string>
#include <string_view>

#include "supervisorring/term.h"

namespace supervisorring {

class ChildStrand;
struct SupervisedChild;

// ---- any thread ----

std::string describe_callback(const Term& module, std::string_view mangled_class,
                              std::string_view callback, const SupervisedChild&);
std::string log_prefix(const Term& pid, const Term& name, const Term& module);
std::string log_prefix(const ChildStrand&);

// ---- the strand. A failure of save_state() goes to the caller and leaves the child running ----

// Answers sys:get_state/1 or sys:get_status/1.
void show_state(ChildStrand&, const Term& from, const Term& request);
// Answers kPreviewRequest.
void show_preview(ChildStrand&, const Term& from);

}  // namespace supervisorring
