// The lengths of time for which rows wait, and their due times after the clock has stepped.
//
// A timer or message that waits for a duration stores when its wait began, so the steps that a
// member has seen (clock_history.h) tell how much has elapsed. After a step ahead, a delivery finds
// that its row is not due yet, and moves it. After a step back, due_audit.h brings rows forward. A
// wait that seems to begin in the future, at a time that this member has never seen, begins again.
//
// A row that release 0.4 has stored lacks the start of its wait. That can be inferred for messages,
// receipts and retries, and for a periodic timer whose record shows the time of a write. A timer
// that fires once may have been set with `at`, and keeps its time.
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
