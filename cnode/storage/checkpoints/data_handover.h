// DataHandover: whether a member that leaves may go, as far as the embedded store is concerned.
//
// One that keeps its files waits until a member that stays has all of its records. One that leaves
// for good waits until all of them have synced its records, since one may be its replacement.
#pragma once

#include "storage/checkpoints/replica_driver.h"

namespace supervisorring {

class DataHandover {
 public:
  // Make it when the member has stopped writing.
  DataHandover(ReplicaDriver& records, bool is_for_good)
      : records_(records), clock_(records.replica().clock()), is_for_good_(is_for_good) {}

  // Asks those that stay, and returns true once there is nothing to wait for.
  bool is_over(ProcessContext& context) {
    using enum ReplicaDriver::Kept;
    successors_ = records_.successors(context, clock_, is_for_good_ ? on_disk : in_memory);
    return successors_.without_data.empty() || (!is_for_good_ && !successors_.with_data.empty());
  }
  const NodeSet& with_data() const { return successors_.with_data; }
  // Members stay, and none of them has the data.
  bool has_failed() const {
    return successors_.with_data.empty() && (is_overdue_ || !successors_.without_data.empty());
  }
  // From now on only a copy undoes a failure. A hung member that is declared down does not.
  void pass_timeout() { is_overdue_ = has_failed(); }

 private:
  ReplicaDriver& records_;
  const store::Clock clock_;
  const bool is_for_good_;
  ReplicaDriver::Successors successors_;
  bool is_overdue_ = false;
};

}  // namespace supervisorring
