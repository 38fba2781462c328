// What readers and writers of the distribution's bytes share: numbers, and bytes in error lines.
#pragma once

#include <cstdint>
#include <string>

#include "otp/term/big_endian.h"

namespace supervisorring::detail {

// What a frame begins with: kPassThrough and the version byte, or, between nodes that have agreed
// on fragments, the version byte and one of the others.
inline constexpr std::uint8_t kPassThrough = 112, kDistHeader = 68, kDistFragHeader = 69,
                              kDistFragCont = 70;
// The version byte, the tag, the id of the sequence and that of the fragment.
inline constexpr std::size_t kFragmentHeader = 18;

// Printable bytes as they are, others as \xHH; at most kMaxShownBytes of them and "..." after.
std::string show_bytes(BytesView bytes);

}  // namespace supervisorring::detail
