// The limits of the embedded store, each with its reason.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "supervisorring/time.h"

namespace supervisorring::store {

// No write commits from memory while an earlier one has been on too few disks for so long. So a
// power cut of all members takes no more than this of each member's writes.
inline constexpr Duration kMaxUnsyncedTime = std::chrono::milliseconds(100);
// A transaction costs as much as many writes, so it waits for them unless somebody waits for it.
inline constexpr Duration kGatherWrites = std::chrono::milliseconds(25);
inline constexpr Duration kRetryDisk = std::chrono::seconds(1);
// A member that has not confirmed a write for so long lags, and a majority of disks suffices.
inline constexpr Duration kLagTime = std::chrono::milliseconds(100);
// Writes wait for the previous message to be confirmed, so that they share one, but no longer.
inline constexpr Duration kGatherChanges = std::chrono::milliseconds(10);
// A member on which synced writes do not wait gets them in batches, with this delay at most.
inline constexpr Duration kGatherForSpare = std::chrono::milliseconds(50);
// A writer that waits for the disks gets one answer instead of two, if the sync ends this soon.
inline constexpr Duration kAwaitSync = std::chrono::milliseconds(5);
// Changes that another member has are probably on their way, and are fetched only after this.
inline constexpr Duration kAwaitChanges = std::chrono::milliseconds(100);
// A source that is silent for so long may hang, so another one is asked as well.
inline constexpr Duration kAwaitPage = std::chrono::milliseconds(400);
inline constexpr Duration kAwaitPageOfSnapshot = std::chrono::seconds(3);
// A request for a page that is still unanswered was lost.
inline constexpr Duration kPageIsLost = std::chrono::seconds(20);
// A first copy at full speed takes most of the time of a busy ring. So it pauses for a multiple
// of the time that a page has taken.
inline constexpr int kCopyPauseFactor = 3;
inline constexpr Duration kLongestCopyPause = std::chrono::milliseconds(50);
// A source is far if even its quickest page takes so long.
inline constexpr Duration kFarPage = std::chrono::milliseconds(15);
// A write waits for the members that fetch its draft, but not for one that is silent for so long.
inline constexpr Duration kAwaitDraftRequest = std::chrono::seconds(1);
// A draft that has been fetched waits so long for its write, which may wait for a slower member.
inline constexpr Duration kDraftIsKept = std::chrono::minutes(2);
// A read of a damaged record waits so long for a good copy.
inline constexpr Duration kAwaitRepair = std::chrono::seconds(3);
// Replica::tick() is called this often.
inline constexpr Duration kTick = std::chrono::milliseconds(500);

// A scan reads so many records for one page.
inline constexpr std::size_t kScannedRecords = 2'000;

// The writers that a transaction has released often write again at once. If the next one began
// without them, each of their writes would wait for two syncs. So a slow disk pauses briefly.
constexpr Duration pause_after(Duration transaction) {
  if (transaction < std::chrono::milliseconds(8)) return Duration::zero();
  return std::min<Duration>(transaction / 8, std::chrono::milliseconds(50));
}

// Tests make these small.
struct Limits {
  // A page keeps the node's thread busy for a few milliseconds.
  std::size_t page_bytes = 256 << 10;
  std::size_t page_records = 1'024;
  std::size_t page_rows = 1'024;
  // So many pages of drafts may wait for the disk, and delay the other writes of their transaction.
  std::size_t unwritten_pages = 4;
  // Side rows up to this size cost less to copy than to follow their changes.
  std::size_t few_row_bytes = 4 << 10;
  // The log has at least the last 30,000 rows that have changed.
  std::size_t edit_log_bytes = 8 << 20;
  // Pages grow up to this factor while the source changes faster than they are fetched.
  std::size_t max_page_growth = 64;
  // Those of a snapshot grow up to this one while the round trip takes most of their time.
  std::size_t max_snapshot_growth = 16;
  // A delta reads at least one segment of the history.
  std::int64_t segment_length = 512;
  // The cache holds the records of about 20,000 active servers.
  std::size_t cache_bytes = 12 << 20;
  // So much is sent to a member without an answer. A member that misses more than the outbox holds
  // fetches it later. The inbox has the changes that cannot be applied yet.
  std::size_t window_bytes = 8 << 20;
  std::size_t outbox_bytes = 32 << 20;
  std::size_t inbox_bytes = 16 << 20;
  // While more than this waits for the disk, no page is fetched, or no change is accepted.
  std::size_t backlog_of_pages = 4 << 20;
  std::size_t backlog_of_changes = 32 << 20;
  // The same while the disk fails or hangs, when those of other members may work.
  std::size_t backlog_while_failing = 1 << 30;
  // A tombstone stays for one or two such periods: an hour, or a week while a member is away.
  std::int64_t ticks_per_age = 7'200;
  std::int64_t ticks_per_age_with_absentees = 168 * 7'200;
};

// What is left of one page.
class PageBudget {
 public:
  explicit PageBudget(const Limits& limits, std::size_t growth = 1)
      : PageBudget(growth * limits.page_bytes, growth * limits.page_rows) {}
  PageBudget(std::size_t bytes, std::size_t rows) : bytes_(bytes), rows_(rows) {}

  void spend(std::size_t bytes, std::size_t rows) {
    bytes_ -= std::min(bytes_, bytes);
    rows_ -= std::min(rows_, rows);
  }
  bool is_spent() const { return bytes_ == 0 || rows_ == 0; }

 private:
  std::size_t bytes_, rows_;
};

}  // namespace supervisorring::store
