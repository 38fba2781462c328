// UTF-8, strictly: shortest form, no surrogates, at most U+10FFFF.
#pragma once

#include <boost/locale/utf.hpp>
#include <cstdint>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>

namespace supervisorring::detail {

// The code point that begins at `at`, which then points behind it; -1 when the bytes are not UTF-8.
inline std::int32_t next_code_point(std::string_view text, std::size_t& at) noexcept {
  const char* next = text.data() + at;
  const auto point = boost::locale::utf::utf_traits<char>::decode(next, text.data() + text.size());
  if (!boost::locale::utf::is_valid_codepoint(point)) return -1;
  at = static_cast<std::size_t>(next - text.data());
  return static_cast<std::int32_t>(point);
}

inline bool is_code_point(std::int64_t value) noexcept {
  return std::in_range<std::uint32_t>(value) &&
         boost::locale::utf::is_valid_codepoint(static_cast<std::uint32_t>(value));
}

inline void append_utf8(std::string& out, std::uint32_t point) {
  boost::locale::utf::utf_traits<char>::encode(point, std::back_inserter(out));
}

// How many code points; -1 when the bytes are not UTF-8.
inline std::int64_t count_code_points(std::string_view text) noexcept {
  std::int64_t count = 0;
  for (std::size_t at = 0; at < text.size(); ++count) {
    if (next_code_point(text, at) < 0) return -1;
  }
  return count;
}

}  // namespace supervisorring::detail
