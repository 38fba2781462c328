// The limits of the driver, each with the reason for its value.
#pragma once

#include <chrono>
#include <cstddef>

namespace supervisorring::io_limits {

// One buffer for all connections. It holds some 2,000 calls; a larger one gains nothing.
inline constexpr std::size_t kReadBuffer = 256 * 1024;
// Each pipe to the BEAM. With Linux's 64 KiB, a large state takes 16 turns of both processes.
// Larger pipes would soon use up the 64 MiB that Linux grants to all pipes of a user.
inline constexpr int kPipeBytes = 256 * 1024;
// Full buffers taken from one connection before the others have their turn.
inline constexpr int kReadsPerTurn = 4;
// More handlers before their output is sent mean fewer writes, but a later first answer.
inline constexpr int kHandlersPerBatch = 256;
inline constexpr std::chrono::nanoseconds kTimerSlack{1'000};  // Linux's default is 50,000
// How long the node's thread runs quick children before it looks at the sockets again.
inline constexpr std::chrono::microseconds kQuickTurns{200};
// After a quick child has blocked, since others may be about to block for the same cause
inline constexpr std::chrono::milliseconds kNoQuickTurns{250};
// Buffers gathered into one write; Asio passes at most 64 to the system.
inline constexpr std::size_t kGatheredBuffers = 64;
// Open connections. A cluster has some hundred members; the rest is for clients and tools.
inline constexpr std::size_t kConnections = 4096;
// Besides those: closed ones that still deliver what was sent last. Beyond it the oldest is cut
// off, so that whoever connects and is refused all the time takes no place from others.
inline constexpr std::size_t kClosing = 256;
// How long a closing connection may take to deliver what was sent and to be closed by the peer.
inline constexpr std::chrono::milliseconds kLinger{2000};
// The same when the whole node ends: a service manager waits for it.
inline constexpr std::chrono::milliseconds kHaltLinger{1000};
// Pause after an accept that found no free descriptor or memory.
inline constexpr std::chrono::milliseconds kAcceptPause{100};
// Until a node that we call has answered our TLS. One without TLS waits for more, and never does.
inline constexpr std::chrono::milliseconds kTlsAnswer{5000};
// What a TLS peer has sent before it may ask for new keys: only who knows the cookie can send that.
// A BEAM does so after 2^28 packets; it costs the node's thread some milliseconds.
inline constexpr std::size_t kBeforeNewKeys = 1u << 20;
// Records of a TLS peer that bring no data. A new key of TLS 1.3 takes one of 27 bytes, and this
// node 40 us; a handshake of TLS 1.2 takes six. More are allowed by the records that bring data.
inline constexpr std::size_t kOtherRecords = 100;
inline constexpr std::size_t kDataForOther = 100;
// A file of the data directory. The ring file of 1,000 members is below 200 KiB.
inline constexpr std::size_t kFileBytes = 64 * 1024 * 1024;

}  // namespace supervisorring::io_limits
