// The release that a member names in its hello. Only consecutive releases share a ring.
#pragma once

#include <compare>
#include <cstdint>
#include <string>

#include "supervisorring/term.h"

namespace supervisorring {

struct ReleaseNumber {
  std::int64_t major = 0, minor = 0;
  auto operator<=>(const ReleaseNumber&) const = default;
};

inline constexpr ReleaseNumber kThisRelease{0, 11}, kOldestPeer{0, 10};

inline Term to_term(ReleaseNumber release) {
  return tuple(integer(release.major), integer(release.minor));
}

inline std::string to_text(ReleaseNumber release) {
  return std::to_string(release.major) + "." + std::to_string(release.minor);
}

// Takes the entries of a hello. The releases before 0.10 name none, and count as 0.0.
inline ReleaseNumber release_in(const Term& entries) {
  if (const Term* const named = entries.find("release"); named != nullptr && named->is_tuple(2))
    return {(*named)[0].as_int64().value_or(0), (*named)[1].as_int64().value_or(0)};
  return {};
}

}  // namespace supervisorring
