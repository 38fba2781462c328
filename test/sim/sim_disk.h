// SimDisk: the disk on which one member keeps its list of children.
//
// A write takes a moment, and a crash loses what was under way. What an orderly end waits for is
// written. It also tells the checkers who knows what became of a child.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "otp/util/shared_function.h"
#include "storage/specs/replicated_lists.h"

namespace supervisorring::sim {

// Within this everything is on disk: it is what a power cut can take.
inline constexpr Duration kLongestWrite = std::chrono::milliseconds(100);

enum class StoredMap : std::uint8_t { children, states, views };

enum class DiskFault : std::uint8_t {
  none,
  hangs,
  nearly_full,  // Only small files can be replaced.
  full,
};
inline constexpr const char* kNoSpace = "no space left on the simulated device";
// How the halt of a superseded member begins.
inline constexpr const char* kSuperseded = "the cluster has been recovered without this member";

// The writes that are under way for one file of a member.
class SlowDisk {
 public:
  // `written_at`: when a write that begins now will be on disk.
  explicit SlowDisk(SharedFunction<Instant()> written_at) : written_at_(std::move(written_at)) {}
  virtual ~SlowDisk() = default;

  std::optional<Instant> next() const;
  std::int64_t finish_next();  // REQUIRES: next(). Answers its number
  void fail_next() { under_way_.pop_front(); }
  void finish() {
    while (next()) finish_next();
  }
  virtual void crash() { under_way_.clear(); }  // the member starts again with what is on disk
  virtual void lose() = 0;

 protected:
  void begin(std::int64_t number, SharedFunction<void()> write);
  void drop_waiting() { under_way_.resize(std::min<std::size_t>(under_way_.size(), 1)); }

 private:
  struct Write {
    Instant at;
    std::int64_t number;
    SharedFunction<void()> write;
  };
  SharedFunction<Instant()> written_at_;
  std::deque<Write> under_way_;
};

class SimDisk : public SlowDisk, public ReplicatedLists::Disk {
 public:
  using SlowDisk::SlowDisk;

  void write(std::int64_t number, std::vector<replica::Row> rows) override;
  std::string failure() const override { return is_full_ && next() ? kNoSpace : ""; }
  std::int64_t transactions() const override { return transactions_; }
  void set_full(bool is_full) { is_full_ = is_full; }
  void flush() override {}  // SimCluster calls finish() when a node has halted
  std::vector<replica::Row> rows() const;
  void copy_from(const SimDisk& other) {
    on_disk_ = in_memory_ = other.on_disk_;
    transactions_ = other.transactions_;
  }
  void replace(const std::vector<replica::Row>& rows) { lose(), put(on_disk_, rows), crash(); }
  void crash() override;
  void lose() override;

  // What the member knows, on disk or in memory.
  enum class Knows { nothing, child, deletion };
  Knows knows(const Term& supervisor, const Term& id) const;
  std::map<Bytes, Bytes> children() const;  // all entries, to be compared

 private:
  using Rows = std::map<Bytes, replica::Row>;  // with those that were removed
  static void put(Rows&, const std::vector<replica::Row>&);

  Rows on_disk_, in_memory_;
  std::int64_t transactions_ = 0;
  bool is_full_ = false;
};

// The files `views` and `lineage`. As with FileWriter, only the newest content waits behind an open
// write.
class SimViewFile final : public SlowDisk {
 public:
  using SlowDisk::SlowDisk;

  void write(const std::string& file, Bytes content, std::map<std::string, Bytes>& files);
  const Bytes& last_written() const { return last_written_; }
  void lose() override { crash(); }

 private:
  Bytes last_written_;
};

}  // namespace supervisorring::sim
