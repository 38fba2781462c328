// The byte order of the external term format.
#pragma once

#include <bit>

namespace supervisorring::detail {

// The number as it stands in the bytes, and back.
template <class Number>
constexpr Number big_endian(Number number) {
  // A tag is an enum of one byte, which std::byteswap does not take.
  if constexpr (sizeof(Number) == 1 || std::endian::native == std::endian::big) return number;
  else return std::byteswap(number);
}

}  // namespace supervisorring::detail
