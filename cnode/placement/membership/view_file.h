// ViewFile: writes the file `views` in the background, and knows how that goes.
#pragma once

#include "cluster/views/view_record.h"
#include "otp/node/process.h"
#include "storage/embedded/write_timer.h"

namespace supervisorring {

class ViewFile {
 public:
  void write(ProcessContext& context, const ViewRecord& record) {
    wanted_ = write_view_file(record);
    timer_.begin(context.time().now);
    context.persist(kViewFileName, wanted_);
  }
  // `content` is what the disk has now, or nullopt if the write has failed.
  void written(const std::optional<Bytes>& content, Instant now) {
    fails_ = is_retry_due_ = !content;
    timer_.end(now);
    if (content && *content != wanted_) timer_.begin(now);
  }
  // A view may wait for the file, so this does not back off as the node's own retries do.
  void retry(ProcessContext& context) {
    if (std::exchange(is_retry_due_, false)) context.persist(kViewFileName, wanted_);
  }

  bool is_down(Instant now) const { return fails_ || timer_.open_for(now) >= store::kDiskHangs; }
  const store::WriteTimer& timer() const { return timer_; }

 private:
  Bytes wanted_;
  store::WriteTimer timer_;
  bool fails_ = false, is_retry_due_ = false;
};

}  // namespace supervisorring
