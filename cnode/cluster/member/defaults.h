// The defaults of the limits in MemberSettings.
#pragma once

#include <cstddef>

#include "supervisorring/cnode_options.h"

namespace supervisorring {

inline const CNodeOptions& default_options() {
  static const CNodeOptions kDefaults;
  return kDefaults;
}

namespace handoff {
// Bounds the paused children, and their states in memory. Twice as many are paused while each pause
// lasts less than kShortPause.
inline constexpr std::size_t kMaxPaused = 64;
}  // namespace handoff

}  // namespace supervisorring
