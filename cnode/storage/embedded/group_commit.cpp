#include "storage/embedded/group_commit.h"

#include <utility>

namespace supervisorring::store {

DiskState GroupCommit::state() const {
  if (!disk_.is_durable()) return DiskState::none;
  return failure_ ? DiskState::failing : DiskState::working;
}

void GroupCommit::step(Instant now) {
  hangs_ = timer_.open_for(now) >= kDiskHangs;
  if (!table_.is_changed()) return;
  if (!due_) due_ = now + kGatherWrites;
  if (!under_way_.empty() || is_paused_) return;
  if (!failure_ && hurries_) due_ = pauses_until_;
  if (*due_ > now && (failure_ || table_.backlog() <= limits_.backlog_of_pages / 2)) return;
  if (disk_.is_durable()) timer_.begin(now);
  begin();
}

void GroupCommit::begin() {
  due_.reset();
  hurries_ = false;
  const Header& header = table_.header();
  disk_.write(table_.take_transaction());
  if (disk_.is_durable()) under_way_.push_back({header.history.last(), header.clock});
  else table_.written(header.history.last());
}

void GroupCommit::written(const std::optional<DiskError>& error, Instant now) {
  UnderWay done = std::move(under_way_.front());
  under_way_.pop_front();
  timer_.end(now);
  pauses_until_ = now + pause_after(timer_.last());
  if (error) {
    failure_ = DiskFailure{*error, failure_ ? failure_->since : now};
    table_.change_header();
    due_ = now + kRetryDisk;
    return;
  }
  failure_.reset();
  table_.written(done.last);
  synced_ = std::move(done.clock);
}

void GroupCommit::flush() {
  if (table_.is_changed()) begin();
  disk_.wait();
}

}  // namespace supervisorring::store
