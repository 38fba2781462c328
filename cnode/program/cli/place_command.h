// `ringnode place`: which member of a ring owns which key, without a cluster.
//
// Reads one term a line, or 0x and the hex of its external form. Writes `owner<TAB>term`.
// With a supervisor, the term is the id of one of its children; without, it is the key itself. A
// line that is no term is reported on stderr, and the result is then ExitStatus::bad_input.
#pragma once

#include <string>

#include "supervisorring/exit_status.h"

namespace supervisorring {

struct PlaceOptions {
  std::string members;     // "a@h,b@h"
  int otp = 25;            // 25 or 26
  std::string supervisor;  // Erlang text; empty: none
};

ExitStatus place(const PlaceOptions&);

}  // namespace supervisorring
