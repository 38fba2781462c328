// Story: recorded text. Prose, commands, and what the members did about them, in virtual time.
//
// A story file holds lines of prose (#), commands (>) and the trace (indented) that the last run
// wrote below each command. A test runs the commands and compares. REWRITE=1 in the environment
// records instead: commit a changed line only when you understand it.
//
//   > seed N [list]                first, if at all; `list`: the members keep the list of children
//   > start NAME [join NAME]       > crash NAME     > leave NAME
//   > start_otp 26 NAME join NAME  one that places as OTP 26 does
//   > cut NAME NAME                > heal NAME NAME
//   > advance N ms                 > until NAME TEXT     time goes on until NAME's trace has TEXT
//   > increment NAME ID...         NAME asks
//   > show                         > copies              every counter that exists, by member
//   > break NAME ID N              NAME crashes a counter N times, 10 ms apart
//   > onnode NAME ID               a function for ID, by NAME's child manager
//   > add NAME ID                  NAME is asked to start a child with this id
//   > name ID...  > unname ID...   what the supervisor's handler names besides c1 to c12
//   > quiet  > trace               leaves out, or shows, messages and effects; never log lines
#pragma once

#include <string>

namespace supervisorring::sim {

// The whole story again, with the trace of this run.
std::string tell(const std::string& story);

}  // namespace supervisorring::sim
