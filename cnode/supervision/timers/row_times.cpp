#include "supervision/timers/row_times.h"

#include "supervision/timers/due_scanner.h"

namespace supervisorring {
namespace {

// Release 0.4 did not note when a wait began. A periodic timer's first time may be any number of
// periods away, so it takes a write in the last of them to show that the timer waits for only one.
std::optional<WallMs> start_of_timer(const MessageRow& row, WallMs written_at) {
  const auto timer = TimerBody::from(row.body);
  if (timer.crashes > 0) return row.due + -kLongestPostponement;
  const WallMs start = shifted(row.due, std::chrono::milliseconds(-timer.every_ms));
  if (timer.every_ms == 0 || written_at + RingTime::kTolerance < start) return std::nullopt;
  return start;
}

std::optional<WallMs> start_of_wait(const MessageRow& row, WallMs written_at) {
  if (row.due >= kSuspended) return std::nullopt;
  if (const auto since = RowNotes::in(row.body).since) return since;
  switch (row.queue.kind()) {
    case RowKind::timer: return start_of_timer(row, written_at);
    case RowKind::message: {
      const auto message = MessageBody::from(row.body);
      return message.crashes + message.postponements == 0 ? row.due
                                                          : row.due + -kLongestPostponement;
    }
    case RowKind::receipt:
      return row.due +
             -(ReceiptBody::from(row.body).is_released ? kReleasedReceiptIsKept : kReceiptIsKept);
    case RowKind::dead: break;
  }
  return std::nullopt;
}

}  // namespace

std::optional<WallMs> corrected_due(const MessageRow& row, const ClockHistory& history, WallMs now,
                                    WallMs written_at) {
  const auto since = start_of_wait(row, written_at);
  return since ? history.corrected(*since, row.due, now) : std::nullopt;
}

table::Update wait_until(const MessageRow& row, WallMs due, WallMs now) {
  RowNotes notes = RowNotes::in(row.body);
  notes.since = now;
  return table::update(row, due, with_notes(row.body, notes));
}

}  // namespace supervisorring
