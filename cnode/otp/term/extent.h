// TermExtent: the properties of a term that decide which nodes can decode it.
//
// A BEAM closes the connection when it receives a term that it cannot decode, and a stored term
// that this program cannot decode is lost. So terms are measured before they are sent or saved.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "supervisorring/external_format.h"

namespace supervisorring {

// The limit for what is stored or replicated. It leaves room for the messages around the term.
inline constexpr std::size_t kMaxSharedDepth = kMaxTermDepth - 100;
// OTP 27 and later hold no larger integer.
inline constexpr std::size_t kMaxIntegerBytes = 524'280;
// The embedded store fails with larger ids and keys. supervisorring_key.erl has the second too.
inline constexpr std::size_t kMaxIdMiB = 32;
inline constexpr std::size_t kMaxIdempotencyKeyMiB = 64;

struct TermExtent {
  std::size_t depth = 0;
  std::size_t elements = 0;       // of all tuples, lists and maps
  std::size_t integer_bytes = 0;  // of the largest integer that does not fit 64 bits
  std::size_t binary_bytes = 0;   // of all binaries outside closures and native records
  bool has_record = false;
};

// Includes what closures and native records contain. It is safe at any depth.
TermExtent measure(const Term& term);

// Each returns the cause as a clause that begins with "it", or nullopt if the term fits.
std::optional<std::string> too_deep_to_share(const TermExtent& extent);
std::optional<std::string> beyond_some_otp(const TermExtent& extent);
std::optional<std::string> larger_than(std::size_t mebibytes, const TermExtent& extent);

// Returns {unsupported_term, Cause}, the reason with which a request fails.
Term unsupported_term(const std::string& cause);

}  // namespace supervisorring
