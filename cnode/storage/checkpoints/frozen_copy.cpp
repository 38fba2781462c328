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
    kept_.push(replica, replica.load(record, store::Loads::few_rows));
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
  const std::size_t rows = replica.limits().page_rows;
  store::PageBudget budget(kScannedPageBytes, rows);
  try {
    for (store::PageBudget of_kept(kKeptPageBytes, rows); !kept_.empty() && !of_kept.is_spent();) {
      page.emplace_back(kept_.pop()).spend(of_kept);
      page.back().spend(budget);
    }
  } catch (const store::DiskError& error) { return Error{error.text}; }
  if (!next_ || budget.is_spent()) return page;

  const auto records = replica.scan(*next_, kScannedRecords + 1);
  if (!records) return Error{records.error()};
  next_.reset();
  std::size_t count = 0;
  for (const store::RecordPtr& record : *records) {
    if (++count > kScannedRecords || budget.is_spent()) {
      next_ = record->key;
      break;
    }
    if (is_original(*record))
      page.emplace_back(replica.load(*record, store::Loads::one_page)).spend(budget);
  }
  return page;
}

}  // namespace supervisorring
