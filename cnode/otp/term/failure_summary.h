// Describes a failure without the values in its reason, which may be a whole state.
#pragma once

#include <string>
#include <string_view>

#include "supervisorring/term.h"

namespace supervisorring {

// Returns the name of the error and where it was raised, as in
// "KeyError :total in Cart.handle_call/3 (lib/cart.ex:12)". A C++ exception has no location, so its
// what() takes that place.
std::string failure_summary(const Term& reason);
// The same for a reason that no code of the application can have given, so that a text stays.
std::string own_failure_summary(const Term& reason);
// Returns the reason with its values, which only those who have the cookie may see.
std::string whole_reason(const Term& reason);

// Tells whether a printed reason is a string, as that of exit("..."), alone or with its origin.
bool is_exit_text(std::string_view printed);
// Cuts a line for the log or the status where such a reason follows a colon.
std::string without_exit_text(std::string_view line);

// Cuts the what() off a text that ends with a summary. Metrics are stored and forwarded, so their
// labels have nothing that the application has worded.
std::string_view without_what(std::string_view text);

}  // namespace supervisorring
