// The fields of an answer, a map, as people read them.
#pragma once

#include <string>
#include <string_view>

#include "cluster/gossip/ring_file.h"
#include "supervisorring/term.h"

namespace supervisorring {

inline const Term* field(const Term& map, std::string_view key) {  // nullptr: there is none
  return map.is_map() ? map.find(key) : nullptr;
}

// Node names without quotes, binaries as text, and other terms cut after 100 characters. Control
// characters become `?`.
inline std::string shown(const Term& term) {
  std::string text = is_member_name(term) ? std::string(term.atom_name())
                     : term.is_binary()   ? term.as_text().value_or("?")
                                          : to_text(term, 100);
  for (char& c : text)
    if (static_cast<unsigned char>(c) < ' ') c = '?';
  return text;
}

inline std::string text_of(const Term& map, std::string_view key, std::string_view none = "?") {
  const Term* const value = field(map, key);
  return value == nullptr ? std::string(none) : shown(*value);
}

}  // namespace supervisorring
