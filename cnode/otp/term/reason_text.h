// Shortens and redacts printed terms for the log and the HTTP port. These functions take what
// to_text() has printed, even if it is cut short, since a dead letter stores its reason as text.
#pragma once

#include <string>
#include <string_view>

#include "supervisorring/term.h"

namespace supervisorring {

// A struct's Inspect may hide any of its fields, and a server's format_status/1 may hide anything.
enum class Disclosure : bool { tags_only, all_but_structs };

// Of a struct, only its name stays, and with `all_but_structs` the message of an exception.
std::string redacted(std::string_view printed, Disclosure);
inline std::string redacted_text(const Term& term, std::size_t limit) {
  return redacted(to_text(term, limit), Disclosure::all_but_structs);
}
// `encoded` is a saved message in the external term format.
std::string redacted_message(BytesView encoded, Disclosure);

// Returns a crash's reason without its stack trace, and an exception as "Name: message". `printed`
// is the reason as Erlang text, which may be cut off anywhere.
std::string short_reason(std::string_view printed);

// Cuts a longer text between two UTF-8 characters, and appends "...".
std::string shortened(std::string_view text, std::size_t bytes);

}  // namespace supervisorring
