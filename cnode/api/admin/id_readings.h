// The ids that an operator's text can stand for, after the shell has removed its quotes.
//
// A text such as -x or ++, or -- as the last word, is an id too. Only one that is also a flag of
// the command needs -- before it. If no reading matches, `explain` still prints where such a child
// would run.
//
// Commands print ids in the syntax of Erlang. Atoms and UTF-8 binaries appear as text in any
// script. A list appears as text only if it is within Latin-1, because it may be a list of numbers.
#pragma once

#include <string>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

// Returns the literals of Erlang and Elixir first, and then the text itself as a binary, a charlist
// and an atom. A number counts only as it is printed, so 007 and +49 are no numbers.
std::vector<Term> id_readings(const std::string& text);

// Tells whether the text is a literal that shows its type, as {a, 1}, <<"7">>, :a and 7. do.
bool is_explicit_id(const std::string& text);

// Returns "A or B", with a spelling for each id that fits none of the others.
std::string distinct_spellings(const std::vector<Term>& ids);

}  // namespace supervisorring
