// EmbeddedScan: the StateScan of the embedded store, in which a supervisor's keys are adjacent.
#pragma once

#include <string>

#include "storage/checkpoints/replica_driver.h"
#include "storage/interface/state_scan.h"

namespace supervisorring {

class EmbeddedScan final : public StateScan {
 public:
  EmbeddedScan(ReplicaDriver& records, const CurrentView& views)
      : records_(records), views_(views) {}

  void read(ProcessContext&, const Term& supervisor, const Term& cursor, Contents,
            StoreAnswer) override;
  void list_owners(ProcessContext&, const Wanted&, const Term& cursor, StoreAnswer) override;

 private:
  enum class Repairs : bool { no, yes };
  void read_now(ProcessContext&, const std::string& prefix, const store::Key& first, Contents,
                Repairs, const StoreAnswer&);
  // Returns the bytes, [] if the record has no state, or {error, Text}.
  Term content_of(const store::Record&, Contents) const;

  ReplicaDriver& records_;
  const CurrentView& views_;
};

}  // namespace supervisorring
