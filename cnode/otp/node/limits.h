// Limits of a node, each with the reason for its value. Whatever a peer can make grow has one.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "supervisorring/time.h"

namespace supervisorring {

// As many as a BEAM allows by default (+P). A spawn beyond it is refused.
inline constexpr std::size_t kMaxProcesses = 262'144;
inline constexpr std::size_t kMaxNames = kMaxProcesses;
// Of one process: more than a supervisor of all possible children has. Beyond it a peer is answered
// `system_limit`.
inline constexpr std::size_t kMaxLinks = 1u << 20;
inline constexpr std::size_t kMaxWatchers = 1u << 20;
// What every OTP release accepts as the id and serial of a pid: 15 and 13 bits.
inline constexpr std::uint32_t kPidIdBits = 15;
inline constexpr std::uint32_t kPidNumberBits = 28;

// Signals performed before the driver looks at its sockets again: about 10 ms of cheap messages.
inline constexpr std::size_t kMaxSignalsPerStep = 50'000;
// When so many signals wait, nothing more is read from any peer, until few wait.
inline constexpr std::size_t kRunQueueHighWater = 200'000;
inline constexpr std::size_t kRunQueueLowWater = 50'000;

// Kept for a peer that is not connected yet. Beyond it the attempt fails: then whoever holds links
// and monitors there is told, while dropped messages would go unnoticed.
inline constexpr std::size_t kMaxSignalsWhileConnecting = 200'000;

// Given to the driver for one peer and not written yet. Above the high mark nothing is read from
// the peer, whose requests cause our output.
inline constexpr std::size_t kBacklogHighWater = 8u << 20;
inline constexpr std::size_t kBacklogLowWater = 1u << 20;
// A child that sends to a peer unasked is suspended beyond either of these: what is not written
// yet, and its own large messages. It resumes at half of both.
inline constexpr std::size_t kBusyBacklog = 4u << 20;
inline constexpr std::size_t kBusyLane = 16u << 20;
// Fragments that the driver has at once. A small message waits behind them.
inline constexpr std::size_t kFragmentsInFlight = 512u << 10;
// A peer counts as gone when it takes nothing for the tick time, or for kLongestStall while more
// than the hard limit waits. After kShortStall of that, nothing is read from it.
inline constexpr std::size_t kBacklogHardLimit = 256u << 20;
inline constexpr Duration kShortStall = std::chrono::milliseconds(200);
inline constexpr Duration kLongestStall = std::chrono::seconds(10);

// Connections at once: a cluster of some hundred members many times over.
inline constexpr std::size_t kMaxConnections = 4'096;
// Connections that this node is setting up; more wait for their turn. A thousand names learnt at
// once must not be a storm for the epmds.
inline constexpr std::size_t kMaxAttempts = 64;
// How long our attempt waits when the peer seems to be connecting already: a handshake takes two
// round trips. Whoever only says that he is that peer holds us up no longer.
inline constexpr Duration kYield = std::chrono::seconds(1);
// Accepted connections whose handshake is not done. Beyond it the oldest of the newcomer's address
// goes, or the oldest of all: strangers cannot take all of kMaxConnections.
inline constexpr std::size_t kMaxPendingHandshakes = 512;

// How long epmd may take for one answer, which it has in memory.
inline constexpr Duration kEpmdTimeout = std::chrono::seconds(5);
// The same where a node may do without: a firewall can drop what is sent to a host that has none.
inline constexpr Duration kEpmdIsSilent = std::chrono::seconds(2);
// The pause before registering again after epmd closed the connection. It doubles each time.
inline constexpr Duration kEpmdBackOffFirst = std::chrono::seconds(1);
inline constexpr Duration kEpmdBackOffLast = std::chrono::seconds(30);
// Enough for an epmd that is being started at the same time: about three seconds.
inline constexpr int kEpmdAttemptsAtStart = 3;

}  // namespace supervisorring
