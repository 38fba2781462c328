// Removes from a value what editors, secrets and environment files put around it.
#pragma once

#include <array>
#include <string_view>

namespace supervisorring {

inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

// No-break spaces and byte order marks count as white space.
inline std::string_view without_padding(std::string_view text) {
  constexpr std::array<std::string_view, 6> kPadding{" ",  "\t",       "\r",
                                                     "\n", "\xC2\xA0", kByteOrderMark};
  for (std::size_t before = 0; before != text.size();) {
    before = text.size();
    for (const std::string_view each : kPadding) {
      if (text.starts_with(each)) text.remove_prefix(each.size());
      if (text.ends_with(each)) text.remove_suffix(each.size());
    }
  }
  return text;
}

// Also removes one pair of quotes, which `docker run --env-file` leaves in a value.
inline std::string_view typed_text(std::string_view text) {
  text = without_padding(text);
  const bool is_quoted = (text.starts_with('"') || text.starts_with('\'')) &&
                         text.find(text.front(), 1) == text.size() - 1;
  return is_quoted ? without_padding(text.substr(1, text.size() - 2)) : text;
}

}  // namespace supervisorring
