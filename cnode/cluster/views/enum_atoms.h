// Enumerators as atoms, in files and messages. `names` lists them in the order of their values.
#pragma once

#include <span>
#include <string>

#include "supervisorring/term.h"

namespace supervisorring {

template <class Enum>
Term enum_atom(Enum value, std::span<const char* const> names) {
  return atom(names[static_cast<std::size_t>(value)]);
}

// Throws BadTerm for any other term.
template <class Enum>
Enum read_enum(const Term& term, std::span<const char* const> names) {
  for (std::size_t i = 0; i < names.size(); ++i)
    if (term.is_atom(names[i])) return static_cast<Enum>(i);
  throw BadTerm(std::string("expected an atom such as ") + names.front());
}

}  // namespace supervisorring
