// PeerKind: another member's part in one supervisor.
#pragma once

#include <cstdint>

namespace supervisorring {

// What is known of another up member.
enum class PeerKind : std::uint8_t {
  unknown,   // connected a moment ago: has not announced itself yet
  runs_it,   // a member of ours that runs this supervisor
  by_hand,   // the same, beside a BEAM: children go to it as to a legacy member
  lacks_it,  // a member of ours that does not
  legacy,    // has not announced itself: a BEAM member
};

}  // namespace supervisorring
