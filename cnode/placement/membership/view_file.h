// ViewFile: writes the files `views` and `lineage` in the background, and knows how that goes.
//
// `views` waits for `lineage`. After a crash, a new cluster without its lineage would yield to the
// one that it supersedes.
#pragma once

#include "cluster/views/view_record.h"
#include "otp/node/process.h"
#include "storage/embedded/write_timer.h"

namespace supervisorring {

class ViewFile {
 public:
  // `stored` is what the disk has. Without `has_disk`, written() is never called.
  void start(const Lineage& stored, bool has_disk) {
    lineage_ = stored;
    has_disk_ = has_disk;
  }

  void write(ProcessContext& context, const ViewRecord& record) {
    wanted_ = write_view_file(record);
    timer_.begin(context.time().now);
    if (std::exchange(lineage_, record.lineage) != record.lineage) {
      unwritten_lineage_ = write_lineage_file(lineage_);
      context.persist(kLineageFileName, unwritten_lineage_);
      if (!has_disk_) unwritten_lineage_.clear();
    }
    if (is_lineage_stored()) context.persist(kViewFileName, wanted_);
  }
  // `content` is what the disk has in one of the files now, or nullopt if a write has failed.
  void written(ProcessContext& context, const std::optional<Bytes>& content) {
    const Instant now = context.time().now;
    fails_ = is_retry_due_ = !content;
    timer_.end(now);
    if (content && *content != wanted_) timer_.begin(now);
    if (is_lineage_stored() || content != unwritten_lineage_) return;

    unwritten_lineage_.clear();
    context.persist(kViewFileName, wanted_);
  }
  // A view may wait for the file, so this does not back off as the node's own retries do.
  void retry(ProcessContext& context) {
    if (!std::exchange(is_retry_due_, false)) return;
    if (is_lineage_stored()) context.persist(kViewFileName, wanted_);
    else context.persist(kLineageFileName, unwritten_lineage_);
  }

  bool is_lineage_stored() const { return unwritten_lineage_.empty(); }
  bool is_down(Instant now) const { return fails_ || timer_.open_for(now) >= store::kDiskHangs; }
  const store::WriteTimer& timer() const { return timer_; }

 private:
  Bytes wanted_;
  Lineage lineage_;  // of the last write()
  Bytes unwritten_lineage_;
  store::WriteTimer timer_;
  bool has_disk_ = false;
  bool fails_ = false, is_retry_due_ = false;
};

}  // namespace supervisorring
