// The byte order of the external term format.
#pragma once

#include <bit>

namespace supervisorring::detail {

// The number as it stands in the bytes, and back.
template <class Number>
constexpr Number big_endian(Number number) {
  if constexpr (std::endian::native == std::endian::little) {
    if constexpr (sizeof(Number) == 2) return __builtin_bswap16(number);
    if constexpr (sizeof(Number) == 4) return __builtin_bswap32(number);
    if constexpr (sizeof(Number) == 8) return __builtin_bswap64(number);
  }
  return number;
}

}  // namespace supervisorring::detail
