#include "supervision/timers/due_scanner.h"
#include "otp/util/streak.h"

namespace supervisorring {
namespace {

// A page holds up the node's thread, or the session in PostgreSQL, for some milliseconds.
constexpr std::size_t kWakingPage = 500;
constexpr Duration kIndexProbeInterval = std::chrono::seconds(1);
// The scan runs twice a second, so it may miss a turn without making a timer late.
constexpr Duration kScanAhead = std::chrono::milliseconds(1'500);
constexpr Duration kScanPause = std::chrono::milliseconds(400);
// After so long without a row, the scan is replaced by probes, which come every third tick. They
// look twice that far ahead, so they too may miss a turn.
constexpr Duration kScanRestsAfter = std::chrono::seconds(5), kProbeAhead = std::chrono::seconds(3);
constexpr Duration kRescanPause = std::chrono::seconds(10);
constexpr Duration kOverdueAfter = std::chrono::seconds(5);

}  // namespace

store::DueRow first_of(Backlog backlog) {
  return {due_time(backlog == Backlog::dead ? kParked : WallMs{}), {}, {}};
}

WallMs last_of(Backlog backlog, WallMs now) {
  if (backlog == Backlog::stalled) return now + -kStalledAfter;
  return backlog == Backlog::overdue ? now + kLongestPostponement : kParked;
}

// A message is due when it is told, so one with a later time has been postponed.
bool is_in(Backlog backlog, RowKind kind, WallMs due, WallMs now) {
  if (backlog == Backlog::dead) return kind == RowKind::dead;
  if (kind != RowKind::timer && kind != RowKind::message) return false;
  if (backlog == Backlog::stalled) return due <= last_of(backlog, now);
  return backlog == Backlog::pending || due < now + -kOverdueAfter ||
         (kind == RowKind::message && due > now);
}

void DueScanner::read(ProcessContext& context, Cursor& cursor, WallMs until, std::size_t rows,
                      Page then) {
  if (cursor.is_reading || context.time().now < cursor.next_at) return;
  cursor.is_reading = true;
  store_.due(context, due_time(until), cursor.after, rows,
             [&cursor, rows, then = std::move(then)](ProcessContext& in,
                                                     const Result<std::vector<Store::Due>>& page) {
               cursor.is_reading = false;
               if (!page) return void(cursor.next_at = in.time().now + kScanPause);
               if (!page->empty()) cursor.after = page->back().row;
               then(in, *page, page->size() < rows);
             });
}

void DueScanner::probe(ProcessContext& context) { probe(context, {}, kParked); }

void DueScanner::probe(ProcessContext& context, const store::DueRow& after, WallMs until) {
  probe_.after = after;
  read(context, probe_, until, 1, [this](ProcessContext& in, const auto& page, bool) {
    probe_.next_at = in.time().now + kIndexProbeInterval;
    found_ahead(in, page);
  });
}

void DueScanner::found_ahead(ProcessContext& context, const std::vector<Store::Due>& page) {
  if (page.empty()) return;
  rests_at_ = context.time().now + kScanRestsAfter;
  found_(context, page);
}

void DueScanner::read_ahead(ProcessContext& context, WallMs now) {
  // A probe leaves the cursor where it is, since rows may still arrive before the one it finds.
  if (context.time().now >= rests_at_ && !is_in_burst_)
    return probe(context, ahead_.after, now + kProbeAhead);
  read(context, ahead_, now + kScanAhead, kWakingPage,
       [this](ProcessContext& in, const auto& page, bool is_last) {
         is_in_burst_ = !is_last;
         if (is_last) ahead_.next_at = in.time().now + kScanPause;
         found_ahead(in, page);
       });
}

void DueScanner::scan(ProcessContext& context, Crowded crowded) {
  const WallMs now = wall_ms(context);
  const bool clock_went_back = wall_ms(ahead_.after.due) > now + kScanAhead;
  if ((ahead_.rewinds || clock_went_back) && !ahead_.is_reading) {
    ahead_ = {.after = {due_time(now), {}, {}}, .rewinds = false};
    rests_at_ = context.time().now + kScanRestsAfter;
  }
  if (behind_.rewinds && !behind_.is_reading) behind_ = {.rewinds = false};
  if (crowded == Crowded::yes && is_in_burst_) {
    if (ahead_.is_reading || wall_ms(ahead_.after.due) >= now) return;
    ahead_.after = {due_time(now), {}, {}};
    behind_.next_at = {};
  }
  read_ahead(context, now);
  if (crowded == Crowded::yes) return;
  read(context, behind_, now, kWakingPage,
       [this](ProcessContext& in, const auto& page, bool is_last) {
         if (is_last) behind_ = {{}, in.time().now + kRescanPause, false, behind_.rewinds};
         if (!page.empty()) found_(in, page);
       });
}

}  // namespace supervisorring
