#include "otp/term/arithmetic.h"

namespace supervisorring {
namespace {

// Returns the absolute value in little-endian bytes.
Bytes magnitude_bytes(const Term& number) {
  if (!number.is_int64()) return Bytes(number.magnitude());
  const auto bits = static_cast<std::uint64_t>(number.to_int64());
  Bytes bytes;
  for (std::uint64_t left = number.is_negative() ? 0 - bits : bits; left != 0; left >>= 8)
    bytes.push_back(static_cast<char>(left & 0xFF));
  return bytes;
}

}  // namespace

Term add_integers(const Term& a, const Term& b) {
  std::int64_t small = 0;
  if (a.is_int64() && b.is_int64() && !__builtin_add_overflow(a.to_int64(), b.to_int64(), &small))
    return integer(small);
  Bytes larger = magnitude_bytes(a), smaller = magnitude_bytes(b);
  const bool b_is_larger = compare(Term::big(false, larger), Term::big(false, smaller)) < 0;
  if (b_is_larger) larger.swap(smaller);
  larger.push_back('\0');
  smaller.resize(larger.size());
  const int factor = a.is_negative() == b.is_negative() ? 1 : -1;
  int carry = 0;
  for (std::size_t i = 0; i < larger.size(); ++i) {
    carry += static_cast<std::uint8_t>(larger[i]) + factor * static_cast<std::uint8_t>(smaller[i]);
    larger[i] = static_cast<char>(carry & 0xFF);
    carry >>= 8;
  }
  return Term::big((b_is_larger ? b : a).is_negative(), larger);
}

Term negate_integer(const Term& number) {
  return Term::big(!number.is_negative(), magnitude_bytes(number));
}

}  // namespace supervisorring
