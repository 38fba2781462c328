// Deltas: how one byte string is spliced together from ranges of another one and from new bytes.
//
//   Delta = Piece ...
//   Piece = <<0, Size:24, Offset:24>> | <<1, Size:24, Bytes:Size/binary>>
//
// This is a stored format. The functions are pure, and the strings are shorter than 16 MiB.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace supervisorring::delta {

// Returns nullopt if over a quarter of `after` is new, or if the strings differ in more
// than about one place per 2 KiB. erl/server/supervisorring_delta.erl finds the same delta.
std::optional<std::string> between(std::string_view before, std::string_view after);
// Returns the delta that leaves a string of that size as it is.
std::string identity(std::size_t size);

// These return nullopt if a delta is malformed, or has a range that its source lacks.
std::optional<std::size_t> size_after(std::string_view delta);
std::optional<std::string> applied(std::string_view before, std::string_view delta);
// Returns one delta with the effect of both.
std::optional<std::string> composed(std::string_view first, std::string_view second);

}  // namespace supervisorring::delta
