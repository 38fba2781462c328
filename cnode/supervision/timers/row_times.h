// The lengths of time for which rows wait, and their due times after the clock has stepped.
#pragma once

#include <chrono>
#include <optional>

#include "supervision/timers/clock_history.h"
#include "supervision/timers/sender_cache.h"

namespace supervisorring {

// A sender that goes on telling keeps its receipt, which saves the writes to erase it. A cached
// read of the sender has begun after the delivery, even if the clocks differ by a minute.
inline constexpr Duration kReceiptIsKept = SenderCache::kMaxAge + std::chrono::minutes(1);
// Every delivery has expired by then, even if the clocks differ by a minute.
inline constexpr Duration kReleasedReceiptIsKept =
    ServerAccess::kRequestLife + std::chrono::minutes(1);

// Returns when the row is due by elapsed time, or nullopt if its due time stands. `written_at` is a
// time that the clock has shown at a write of its server, if one is known.
std::optional<WallMs> corrected_due(const MessageRow&, const ClockHistory&, WallMs now,
                                    WallMs written_at = {});
// Returns the operation that has the row wait from now until then.
table::Update wait_until(const MessageRow&, WallMs due, WallMs now);

}  // namespace supervisorring
