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

// Cuts the what() off a text that ends with a summary. Metrics are stored and forwarded, so their
// labels have nothing that the application has worded.
std::string_view without_what(std::string_view text);

}  // namespace supervisorring
