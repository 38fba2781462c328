// Limits of what a peer can make a connection hold.
#pragma once

#include <cstddef>
#include <cstdint>

namespace supervisorring {

// The largest message that a node accepts, and all that it reassembles at once.
inline constexpr std::size_t kDefaultMaxMessage = 1u << 30;
// Every release accepts this much, so the node's own messages stay below it.
inline constexpr std::size_t kLeastMaxMessage = 64u << 20;
inline constexpr std::size_t kMostMaxMessage = std::size_t{64} << 30;
// Messages up to this size may exceed that budget by kLeastMaxMessage, so that large ones do not
// crowd out the ring's own.
inline constexpr std::size_t kSmallMessage = 1u << 20;
// What this node sends at once of a large message. A frame up to this size needs no budget.
inline constexpr std::size_t kFragment = 256u << 10;
// Incomplete messages of one peer. A BEAM has one for each process that is sending.
inline constexpr std::size_t kMaxSequences = 1u << 16;
// What is kept of a refused message, to find out who waits for it.
inline constexpr std::size_t kKeptHead = 4096;
// The largest frame between a port program and its BEAM.
inline constexpr std::size_t kMaxFrame = 128u << 20;
// Of all tuples, lists and maps in a frame, which take 128 MiB then: a frame of 64 MiB of [] would
// take 1 GiB, and seconds. Binaries take what they take on the wire.
inline constexpr std::size_t kMaxFrameElements = 8u << 20;
// An empty frame buffer gives back what it holds above this.
inline constexpr std::size_t kKeptFrameBuffer = 1u << 20;

// Why one message is refused, while its connection stays.
enum class Refusal : std::uint8_t {
  too_large,
  no_memory,
  too_many_elements,
  too_deep,
  equal_keys,
  unknown_tag
};

// An atom.
inline constexpr std::size_t kMaxNodeName = 255;
// The longest packet has 19 bytes and a name; later OTPs may add fields.
inline constexpr std::size_t kMaxHandshakePacket = 1024;

// epmd's own limits: 255 characters of up to 4 bytes.
inline constexpr std::size_t kMaxEpmdName = 255 * 4;
inline constexpr std::size_t kMaxEpmdExtra = 255 * 4;

// Of a peer's bytes, in a line of the log.
inline constexpr std::size_t kMaxShownBytes = 64;

}  // namespace supervisorring
