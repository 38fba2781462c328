// The keys and results of calls to servers on demand, and the limits that callers and servers
// share. docs/internals/protocol.md has the formats.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

// Milliseconds since 1970.
enum class WallMs : std::int64_t {};
constexpr WallMs operator+(WallMs time, Duration more) {
  return WallMs{static_cast<std::int64_t>(time) + more / std::chrono::milliseconds(1)};
}
// Stored times can lie further apart than a Duration holds.
constexpr std::chrono::milliseconds operator-(WallMs later, WallMs earlier) {
  return std::chrono::milliseconds(static_cast<std::int64_t>(later) -
                                   static_cast<std::int64_t>(earlier));
}
constexpr WallMs shifted(WallMs time, std::chrono::milliseconds by) {
  return WallMs{static_cast<std::int64_t>(time) + by.count()};
}
inline Term to_term(WallMs time) { return integer(static_cast<std::int64_t>(time)); }

namespace server {

// A request expires this long after its caller's deadline, since a server's clock may be ahead.
inline constexpr Duration kClockSkew = std::chrono::seconds(30);
inline constexpr std::chrono::milliseconds kLongestTimeout = std::chrono::hours(24);
// If a request arrives later than this after its deadline, the clocks differ, and it is run.
inline constexpr Duration kTrustedLateness = std::chrono::seconds(1);
// The request that has activated a server may take longer to arrive than `passivate_after`.
inline constexpr Duration kFirstRequest = std::chrono::seconds(1);
// After the last deferred reply that a handoff has awaited, new calls are turned back for this
// long. A caller's next call would otherwise arrive before the pause, and be deferred again.
inline constexpr Duration kTimeToPause = std::chrono::milliseconds(250);
// It is the number of calls that a handoff holds for a child.
inline constexpr std::size_t kMaxOpenCalls = 10'000;
// A server that keeps crashing without a request has not really activated.
inline constexpr int kMaxIdleCrashes = 3;
// A report crosses the port, so a server sends one only so often, and only if it has news.
inline constexpr Duration kReportInterval = std::chrono::seconds(1);
// A callback that takes this long is reported. Scheduling alone seldom delays one so much.
inline constexpr Duration kSlowCallback = std::chrono::milliseconds(100);
// The store takes 1 MiB, which includes the other fields of the record.
inline constexpr std::size_t kMaxStateBytes = (1U << 20) - 64;

// How close one kind of a server's rows is to its limit.
struct Fullness {
  const char* what = "replies";
  std::size_t percent = 0;

  // The member decides when to warn. Below this, a report would only cost time.
  bool is_notable() const { return percent >= 50; }
  Fullness or_fuller(Fullness other) const { return other.percent > percent ? other : *this; }
};

// {'$inner', OuterKey, {Supervisor, Id}, Number}
inline bool is_inner(const Term& key) { return key.is_tagged("$inner", 4); }
// REQUIRES: is_inner(key)
inline const Term& outer_key(const Term& key) { return key[1]; }
// Returns null unless the key is {key, IdempotencyKey}.
inline const Term* idempotency_key(const Term& key) {
  return key.is_tagged("key", 2) ? &key[1] : nullptr;
}

// A result is {ok, Reply} or {failed, Reason}. These two return null for the other kind.
inline const Term* reply_in(const Term& result) {
  return result.is_tagged("ok", 2) ? &result[1] : nullptr;
}
inline const Term* failure_in(const Term& result) {
  return result.is_tagged("failed", 2) ? &result[1] : nullptr;
}
// An Actor replies so if none of its handlers takes the request.
inline bool is_bad_request(const Term& reply) {
  return reply.is_tagged("error", 2) && reply[1].is_tagged("bad_request", 2) &&
         reply[1][1].is_binary();
}
inline Term failed(const Term& reason) { return tuple(atom("failed"), reason); }
inline bool is_expired(const Term& result) {
  const Term* const reason = failure_in(result);
  return reason != nullptr && reason->is_atom("expired");
}

}  // namespace server
}  // namespace supervisorring
