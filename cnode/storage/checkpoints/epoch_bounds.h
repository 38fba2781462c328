// EpochBounds: the epochs that a new view or a new write of this member has to reach.
#pragma once

#include <algorithm>

#include "storage/checkpoints/replica_driver.h"
#include "storage/checkpoints/versions.h"

namespace supervisorring {

class EpochBounds {
 public:
  explicit EpochBounds(const ReplicaDriver& records) : records_(records) {}

  // Returns the highest epoch that is stored or reserved.
  Epoch highest() const { return std::max(reserved_, records_.replica().header().highest_epoch); }
  void reserve(Epoch epoch) { reserved_ = std::max(reserved_, epoch); }

  // Returns the least epoch with which the record may be written. Another member may still have the
  // floor of a tombstone that has been collected here.
  Epoch least_for(const store::Record& record) const {
    if (record.lost) return highest();
    if (record.versions.empty()) return records_.replica().header().highest_floor;
    return highest_epoch(record.versions);
  }

 private:
  const ReplicaDriver& records_;
  Epoch reserved_ = Epoch::none;
};

}  // namespace supervisorring
