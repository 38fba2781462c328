#include "storage/checkpoints/frozen_copy.h"

#include "storage/checkpoints/scan_cursor.h"

namespace supervisorring {
namespace {

// The kept records have larger pages, so that they go faster than writers add to them.
constexpr std::size_t kScannedPageBytes = 1 << 20, kKeptPageBytes = 16 << 20;

}  // namespace

bool FrozenCopy::is_original(const store::Record& record) const {
  return record.position <= last_ && (record.lost || !record.versions.empty());
}

void FrozenCopy::keep(store::Replica& replica, const store::Record& record) {
  if (failure_ || !next_ || record.key < *next_ || !is_original(record)) return;
  try {
    kept_.push(replica, replica.load(record));
  } catch (const store::DiskError& error) {
    failure_ = Error{"the backup has fallen behind the writes, and " + error.text};
    kept_ = {};
  }
}

Result<std::vector<store::Record>> FrozenCopy::next_page(store::Replica& replica) {
  if (failure_) return *failure_;
  if (replica.next_dot().writer != writer_ ||
      replica.header().copy_state != store::CopyState::whole)
    return Error{"the node does not have the whole store"};
  std::vector<store::Record> page;
  std::size_t bytes = 0;
  try {
    while (!kept_.empty() && bytes < kKeptPageBytes)
      bytes += page.emplace_back(kept_.pop()).loaded_bytes();
  } catch (const store::DiskError& error) { return Error{error.text}; }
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
