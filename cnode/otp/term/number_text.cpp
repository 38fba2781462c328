#include "otp/term/number_text.h"

#include <openssl/bn.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <charconv>
#include <clocale>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <new>

#ifdef __APPLE__
#include <xlocale.h>
#endif

namespace supervisorring::detail {
namespace {

// A float's shortest digits "d1d2d3..." and the place of its point: 0.d1d2d3... * 10^place.
struct Digits {
  std::string digits;
  int place;
};

Digits shortest_digits(double value) {
  char text[32];
  const auto end =
      std::to_chars(text, text + sizeof text, value, std::chars_format::scientific).ptr;
  const std::string_view all(text, static_cast<std::size_t>(end - text));
  const std::size_t e = all.find('e');
  Digits result;
  for (const char c : all.substr(0, e)) {
    if (c != '.') result.digits += c;
  }
  const std::string_view exponent = all.substr(e + 1);
  int ten = 0;
  std::from_chars(exponent.data() + (exponent[0] == '+' ? 1 : 0), exponent.data() + exponent.size(),
                  ten);
  result.place = ten + 1;
  return result;
}

void append_scientific(const Digits& number, const std::string& exponent, std::string& out) {
  out += number.digits[0];
  out += '.';
  out += number.digits.size() == 1 ? "0" : number.digits.substr(1);
  out += 'e' + exponent;
}

using BigNumber = std::unique_ptr<BIGNUM, decltype(&BN_free)>;

BigNumber big_number(BytesView magnitude) {
  BigNumber number(BN_lebin2bn(reinterpret_cast<const unsigned char*>(magnitude.data()),
                               static_cast<int>(magnitude.size()), nullptr),
                   BN_free);
  if (!number) throw std::bad_alloc();
  return number;
}

Term from_power_of_two(bool negative, std::string_view digits, unsigned bits_a_digit) {
  std::string magnitude;
  unsigned held = 0;
  unsigned held_bits = 0;
  for (std::size_t i = digits.size(); i-- > 0;) {
    held |= digit_value(digits[i]) << held_bits;
    for (held_bits += bits_a_digit; held_bits >= 8; held_bits -= 8, held >>= 8)
      magnitude += static_cast<char>(held & 0xFF);
  }
  magnitude += static_cast<char>(held);
  return Term::big(negative, magnitude);
}

}  // namespace

// Apple's library has std::from_chars for floats only since macOS 26.
std::optional<double> float_from_text(std::string_view text) {
  // strtod would also take white space, a plus sign, hexadecimal digits and names such as "inf".
  if (text.empty() || text.starts_with('+') ||
      text.find_first_not_of("0123456789.eE+-") != std::string_view::npos)
    return std::nullopt;

  static const auto kPlainLocale = ::newlocale(LC_ALL_MASK, "C", nullptr);
  const std::string terminated(text);
  char* end = nullptr;
  errno = 0;
  const double value = ::strtod_l(terminated.c_str(), &end, kPlainLocale);

  // A subnormal number is valid, although it sets ERANGE.
  if (*end != '\0' || std::isinf(value) || (errno == ERANGE && value == 0)) return std::nullopt;
  return value;
}

unsigned digit_value(char c) noexcept {
  if (c >= '0' && c <= '9') return static_cast<unsigned>(c - '0');
  if (c >= 'a' && c <= 'z') return static_cast<unsigned>(c - 'a') + 10;
  if (c >= 'A' && c <= 'Z') return static_cast<unsigned>(c - 'A') + 10;
  return 99;
}

void append_float(double value, std::string& out) {
  if (std::signbit(value)) out += '-';
  value = std::fabs(value);
  if (value == 0) {
    out += "0.0";
    return;
  }
  // 2^53: above it digits before the point would be invented
  constexpr double kFirstWithGaps = 9007199254740992.0;
  const Digits number = shortest_digits(value);
  const int count = static_cast<int>(number.digits.size());
  const std::string exponent = std::to_string(number.place - 1);
  const int scientific_cost = static_cast<int>(exponent.size()) + 1 + (count == 1 ? 2 : 1);
  if (value >= kFirstWithGaps) return append_scientific(number, exponent, out);
  if (number.place <= 0) {
    if (2 - number.place > scientific_cost && number.place != 0)
      return append_scientific(number, exponent, out);
    out += "0.";
    out.append(static_cast<std::size_t>(-number.place), '0');
    out += number.digits;
  } else if (number.place >= count) {
    if (number.place - count + 2 > scientific_cost) return append_scientific(number, exponent, out);
    out += number.digits;
    out.append(static_cast<std::size_t>(number.place - count), '0');
    out += ".0";
  } else {
    out += number.digits.substr(0, static_cast<std::size_t>(number.place)) + "." +
           number.digits.substr(static_cast<std::size_t>(number.place));
  }
}

void append_integer(const Term& integer, std::string& out) {
  if (integer.is_int64()) {
    out += std::to_string(integer.to_int64());
    return;
  }
  const BytesView magnitude = integer.magnitude();
  if (integer.is_negative()) out += '-';
  const bool is_hex = magnitude.size() > kMaxDecimalBytes;
  const std::unique_ptr<char, void (*)(char*)> digits(
      (is_hex ? BN_bn2hex : BN_bn2dec)(big_number(magnitude).get()),
      [](char* text) { OPENSSL_free(text); });
  if (!digits) throw std::bad_alloc();
  if (is_hex) out += "16#";
  // OpenSSL writes whole bytes in hexadecimal.
  out += digits.get() + (*digits == '0' ? 1 : 0);
}

std::optional<Term> integer_from_digits(bool negative, std::string_view digits, unsigned base) {
  if (std::has_single_bit(base))
    return from_power_of_two(negative, digits, static_cast<unsigned>(std::bit_width(base)) - 1);
  digits.remove_prefix(std::min(digits.find_first_not_of('0'), digits.size() - 1));
  if (digits.size() > kMaxDigits) return std::nullopt;
  const BigNumber number = big_number({});
  for (const char c : digits)
    if (BN_mul_word(number.get(), base) == 0 || BN_add_word(number.get(), digit_value(c)) == 0)
      throw std::bad_alloc();

  Bytes magnitude(static_cast<std::size_t>(BN_num_bytes(number.get())), '\0');
  BN_bn2lebinpad(number.get(), reinterpret_cast<unsigned char*>(magnitude.data()),
                 static_cast<int>(magnitude.size()));
  return Term::big(negative, magnitude);
}

}  // namespace supervisorring::detail
