// SimStateDisk: the disk on which one member keeps its checkpoints.
#pragma once

#include "sim_disk.h"
#include "store/embedded/memory_disk.h"

namespace supervisorring::sim {

class SimStateDisk final : public SlowDisk, public store::MemoryDisk {
 public:
  using SlowDisk::SlowDisk;

  bool is_durable() const override { return true; }
  void write(store::Transaction transaction) override {
    begin(0, [this, transaction = std::move(transaction)] { MemoryDisk::write(transaction); });
  }
  void lose() override {
    crash();
    static_cast<MemoryDisk&>(*this) = {};
  }
};

}  // namespace supervisorring::sim
