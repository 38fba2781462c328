#include "storage/checkpoints/frozen_copy.h"

#include "storage/checkpoints/scan_cursor.h"

namespace supervisorring {
namespace {

// The kept records have larger pages, so that they go faster than writers add to them.
constexpr std::size_t kScannedPageBytes = 1 << 20, kKeptPageBytes = 16 << 20;
// A reader that stalls must not exhaust the member's memory.
constexpr std::size_t kMaxKeptBytes = 256 << 20;

}  // namespace

bool FrozenCopy::is_original(const store::Record& record) const {
  return record.position <= last_ && (record.lost || !record.versions.empty());
}

void FrozenCopy::keep(store::Replica& replica, const store::Record& record) {
  if (has_overflowed_ || !next_ || record.key < *next_ || !is_original(record)) return;
  const auto [kept, is_new] = kept_.emplace(record.key, replica.load(record));
  if (is_new) kept_bytes_ += kept->second.loaded_bytes();
  has_overflowed_ = kept_bytes_ > kMaxKeptBytes;
  if (has_overflowed_) kept_.clear();
}

Result<std::vector<store::Record>> FrozenCopy::next_page(store::Replica& replica) {
  if (has_overflowed_) return Error{"the backup has fallen 256 MiB behind the writes"};
  if (replica.next_dot().writer != writer_ ||
      replica.header().copy_state != store::CopyState::whole)
    return Error{"the node does not have the whole store"};
  std::vector<store::Record> page;
  std::size_t bytes = 0;
  while (!kept_.empty() && bytes < kKeptPageBytes)
    bytes += page.emplace_back(std::move(kept_.extract(kept_.begin()).mapped())).loaded_bytes();
  kept_bytes_ -= bytes;
  if (!next_ || bytes >= kScannedPageBytes) return page;

  const auto records = replica.scan(*next_, kScannedRecords + 1);
  if (!records) return Error{records.error()};
  next_.reset();
  std::size_t count = 0;
  for (const store::RecordPtr& record : *records) {
    if (++count > kScannedRecords || bytes >= kScannedPageBytes) {
      next_ = record->key;
      break;
    }
    if (is_original(*record)) bytes += page.emplace_back(replica.load(*record)).loaded_bytes();
  }
  return page;
}

}  // namespace supervisorring
