#include "storage/checkpoints/frozen_copy.h"

namespace supervisorring {
namespace {

// The kept records have larger pages, so that they go faster than writers add to them.
constexpr std::size_t kScannedPageBytes = 1 << 20, kKeptPageBytes = 16 << 20;

// A backup is most wanted when the disk is full, so it may take more memory then.
constexpr std::size_t kQueuedBytes = 32 << 20, kQueuedBytesWithoutDisk = 256 << 20;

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

  const auto records = replica.scan(*next_, store::kScannedRecords + 1);
  if (!records) return Error{records.error()};
  next_.reset();
  std::size_t count = 0;
  for (const store::RecordPtr& record : *records) {
    if (++count > store::kScannedRecords || budget.is_spent()) {
      next_ = record->key;
      break;
    }
    if (is_original(*record))
      page.emplace_back(replica.load(*record, store::Loads::one_page)).spend(budget);
  }
  return page;
}

// ---- RecordQueue -----------------------------------------------------------------------------

void RecordQueue::push(store::Replica& replica, store::Record record) {
  if (bytes_ >= kQueuedBytes && spool(replica, record)) return;
  bytes_ += record.loaded_bytes();
  in_memory_.push_back(std::move(record));
}

// A store that is in memory anyway has no spool, and grows to at most twice its size.
bool RecordQueue::spool(store::Replica& replica, const store::Record& record) {
  try {
    if (!spool_) spool_ = replica.make_spool();
    if (!spool_) return false;
    spool_->push(store::encode(store::Copy{record, {}}));
    ++spooled_;
    for (const store::Version& version : record.versions)
      if (version.side_rows.apart) holds_[version.dot] = version.side_rows.apart->held;
    return true;
  } catch (const store::DiskError&) {
    if (bytes_ >= kQueuedBytesWithoutDisk) throw;
    return false;
  }
}

store::Record RecordQueue::unspool() {
  --spooled_;
  auto message = store::decode_message(spool_->pop());
  if (!message) throw store::DiskError{"a temporary file is damaged: " + message.error()};

  store::Record record = std::get<store::Copy>(*std::move(message)).record;
  for (store::Version& version : record.versions) {
    const auto hold = holds_.extract(version.dot);
    if (version.side_rows.apart) version.side_rows.apart->held = hold.mapped();
    else version.damaged = !version.is_loaded();
  }
  return record;
}

store::Record RecordQueue::pop() {
  if (in_memory_.empty()) return unspool();
  store::Record record = std::move(in_memory_.back());
  in_memory_.pop_back();
  bytes_ -= record.loaded_bytes();
  return record;
}

}  // namespace supervisorring
