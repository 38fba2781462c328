// Numbers as Erlang text: floats as float_to_list(F, [short]), big integers in decimal.
#pragma once

#include <optional>
#include <string>

#include "supervisorring/term.h"

namespace supervisorring::detail {

// Decimal digits cost quadratic time. Longer integers are written in base 16, and longer texts are
// only read in a base that is a power of two.
inline constexpr std::size_t kMaxDecimalBytes = 1024;
inline constexpr std::size_t kMaxDigits = 4096;

void append_float(double value, std::string& out);
void append_integer(const Term& integer, std::string& out);

// `digits`: of that base (2..36), at least one, all checked; nullopt when there are too many.
std::optional<Term> integer_from_digits(bool negative, std::string_view digits, unsigned base);

// Reads a whole decimal text, in any locale. Returns nullopt if a double cannot hold the number.
std::optional<double> float_from_text(std::string_view text);

// 0..35; 99 for what is no digit.
unsigned digit_value(char c) noexcept;

}  // namespace supervisorring::detail
