// The limits of a GenServerring, each with its reason.
#pragma once

#include <cstddef>

namespace supervisorring::serverring {

// Nodes that were ever named together; a ring has at most about a thousand members.
inline constexpr std::size_t kMaxNodes = 10'000;
// Of the payload, as external term. A C node takes no frame above 64 MiB, and a member that runs
// the original gets all in one. Changes of this member that would make it larger are refused; what
// others wrote at the same time is taken.
inline constexpr std::size_t kMaxPayloadBytes = 32 << 20;
// Of what another member says in all.
inline constexpr std::size_t kMaxStateBytes = 64 << 20;
// Of one message to a member of ours, or a single value more: it holds up a heartbeat on a link of
// 1 Gbit/s for 2 ms.
inline constexpr std::size_t kPartBytes = 256 << 10;
// Maps in maps that a patch goes into; what is deeper is sent whole.
inline constexpr int kMaxPatchDepth = 100;

// Ticks (ring_member.h), which are seconds.
inline constexpr int kAskAgain = 5;      // a member that does not answer
inline constexpr int kSilent = 3;        // a relay for so long: another one takes its place
inline constexpr int kStaysRemoved = 5;  // then the ring is forgotten: it may be added again

}  // namespace supervisorring::serverring
