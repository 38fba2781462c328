// SimStateDisk: the disk on which one member keeps its checkpoints.
#pragma once

#include "sim_disk.h"
#include "storage/embedded/memory_disk.h"

namespace supervisorring::sim {

class SimStateDisk final : public SlowDisk, public store::MemoryDisk {
 public:
  using SlowDisk::SlowDisk;

  bool is_durable() const override { return true; }
  void write(store::Transaction transaction) override {
    begin(0, [this, transaction = std::move(transaction)] { MemoryDisk::write(transaction); });
  }
  // Flips a bit of one of the rows that have not changed for longest, in its head or in its body.
  void flip_bit(std::uint64_t random) {
    store::Row row;
    rows_after({}, [&row, left = random % 64](store::Row&& each) mutable {
      row = std::move(each);
      return left-- > 0;
    });
    if (row.head.empty()) return;
    std::string bytes = *body(row.position);
    std::string& hit = bytes.empty() || random % 3 == 0 ? row.head : bytes;
    hit[random / 64 % hit.size()] ^= 4;
    row.body = std::make_shared<const std::string>(bytes);
    MemoryDisk::write({{row}, {}, header()});
  }
  void lose() override {
    crash();
    static_cast<MemoryDisk&>(*this) = {};
  }
};

}  // namespace supervisorring::sim
