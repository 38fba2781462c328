#include "storage/checkpoints/record_queue.h"

namespace supervisorring {

namespace {

// A backup is most wanted when the disk is full, so it may take more memory then.
constexpr std::size_t kQueuedBytes = 32 << 20, kQueuedBytesWithoutDisk = 256 << 20;

}  // namespace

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
