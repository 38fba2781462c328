// The fields of an answer, a map, as people read them.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "cluster/gossip/ring_file.h"
#include "supervisorring/term.h"

namespace supervisorring {

inline const Term* field(const Term& map, std::string_view key) {  // nullptr: there is none
  return map.is_map() ? map.find(key) : nullptr;
}

inline bool is_true(const Term& map, std::string_view key) {
  const Term* value = field(map, key);
  return value != nullptr && value->is_atom("true");
}

inline std::span<const Term> list_of(const Term& map, std::string_view key) {
  const Term* value = field(map, key);
  return value != nullptr && value->is_list() ? value->elements() : std::span<const Term>{};
}

inline std::int64_t number_of(const Term& map, std::string_view key) {
  const Term* value = field(map, key);
  return value == nullptr ? 0 : value->as_int64().value_or(0);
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

// The elements of a list with commas between them, or "" for another term.
inline std::string listed(const Term& list, std::string (*text_of_element)(const Term&) = shown) {
  std::string text;
  if (list.is_list())
    for (const Term& each : list.elements())
      text += (text.empty() ? "" : ", ") + text_of_element(each);
  return text;
}

inline std::string text_of(const Term& map, std::string_view key, std::string_view none = "?") {
  const Term* const value = field(map, key);
  return value == nullptr ? std::string(none) : shown(*value);
}

}  // namespace supervisorring
