// Looks into a native record of OTP 29, which a Term keeps as its external bytes.
//
// to_text() leaves the fields out, so that they stay out of the log as those of a struct do.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

struct NativeRecord {
  Term module, name;
  std::vector<Term::Pair> fields;  // in the order of the record's definition

  // Decodes one level, and so copies the bytes of the records inside.
  // REQUIRES: `record` has the type TermType::record.
  static NativeRecord of(const Term& record);
};

// Works as to_text(), but prints #module:name{key = value}.
std::string to_text_with_records(const Term&, std::size_t limit);

}  // namespace supervisorring
