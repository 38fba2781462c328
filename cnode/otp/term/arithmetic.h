// Arithmetic on Erlang integers of any size. Each function throws BadTerm for other terms.
#pragma once

#include "supervisorring/term.h"

namespace supervisorring {

Term add_integers(const Term& a, const Term& b);
Term negate_integer(const Term& number);

}  // namespace supervisorring
