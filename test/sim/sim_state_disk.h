// SimStateDisk: the disk on which one member keeps its checkpoints.
#pragma once

#include "sim_disk.h"
#include "storage/embedded/memory_disk.h"
#include "storage/embedded/rows.h"

namespace supervisorring::sim {

inline constexpr const char* kReadFails = "the simulated device cannot be read";
inline constexpr const char* kStatesSetAside = "states.db.damaged";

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

  void fail_reads(bool fail) { reads_fail_ = fail; }
  void rows_from(const store::Key& key, const Visit<store::Row>& visit) override {
    begin_read();
    MemoryDisk::rows_from(key, visit);
  }
  void rows_after(store::Position position, const Visit<store::Row>& visit) override {
    begin_read();
    MemoryDisk::rows_after(position, visit);
  }
  std::shared_ptr<const std::string> body(store::Position position) override {
    begin_read();
    return MemoryDisk::body(position);
  }
  void side_rows_from(const store::SideRowId& id,
                      const Visit<store::StoredSideRow>& visit) override {
    begin_read();
    MemoryDisk::side_rows_from(id, visit);
  }
  void side_rows_before(const store::SideRowId& id,
                        const Visit<store::StoredSideRow>& visit) override {
    begin_read();
    MemoryDisk::side_rows_before(id, visit);
  }

  store::Soundness verify() override {
    return reads_fail_ ? store::Soundness::corrupt : store::Soundness::sound;
  }
  void condemn() override { is_condemned_ = true; }
  bool is_condemned() const { return is_condemned_; }
  // Does at a start what program/files/kept_ring.h does.
  void open() {
    if (!std::exchange(is_condemned_, false)) return;
    set_aside_ = std::exchange(static_cast<MemoryDisk&>(*this), {});
    MemoryDisk::write({.header = store::encode_header({.copy_state = store::CopyState::partial})});
  }
  bool has_set_aside() const { return set_aside_.has_value(); }
  void discard_set_aside() { set_aside_.reset(); }
  void put_back() { static_cast<MemoryDisk&>(*this) = *std::exchange(set_aside_, std::nullopt); }

 private:
  // SQLite reports EIO as corruption.
  void begin_read() const {
    if (reads_fail_) throw store::DiskError{kReadFails, true};
  }

  bool reads_fail_ = false, is_condemned_ = false;
  std::optional<MemoryDisk> set_aside_;
};

}  // namespace supervisorring::sim
