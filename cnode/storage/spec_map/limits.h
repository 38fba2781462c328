// The limits of the replicated map, each with its reason.
#pragma once

#include <cstddef>
#include <cstdint>

namespace supervisorring::replica {

// Of lives, numbers and rounds: a small integer on every BEAM, which needs no big number.
inline constexpr std::int64_t kMaxNumber = (std::int64_t{1} << 59) - 1;

// Of one key with its value, as external term: it travels in one message, and 1 MB holds up a
// heartbeat on a link of 1 Gbit/s for 8 ms.
inline constexpr std::size_t kMaxEntryBytes = 1 << 20;
// Of all keys and values, as external terms. write() refuses more; what others wrote at the same
// time is taken up to twice as much.
inline constexpr std::size_t kMaxMapBytes = 1 << 30;
// That arrive in one fill: the whole map, and as much again for keys that changed meanwhile.
inline constexpr std::size_t kMaxFillBytes = 2 * kMaxMapBytes;

// These a test makes small, to see what happens at them.
struct Limits {
  // A part of a fill, and a message with many changes, is full with so much. The next part goes
  // when the last one has been taken, so a fill never has more than this under way.
  std::size_t part_bytes = 256 << 10;
  // Changes kept in memory, for members that were away for a moment. With 1,000 writes a second
  // that is eight seconds; who was away for longer gets the whole map.
  std::size_t recent_changes = 8'192;
  std::size_t recent_bytes = 16 << 20;
};

// A life is one start of a member that wrote something. They are forgotten while all members are
// connected, so this many come together only when one is away for years.
inline constexpr std::size_t kMaxLives = 100'000;
// Values of one key that were written at the same time: one for each side of a partition.
inline constexpr std::size_t kMaxVersions = 1'000;
// Members of a ring, in a question about lives that are over.
inline constexpr std::size_t kMaxMembers = 10'000;

}  // namespace supervisorring::replica
