// GroupCommit: when a Table's changes go to its Disk, and how much of them is synced.
//
// One transaction is under way at a time. After a failure, the next one repeats its rows.
#pragma once

#include <deque>

#include "storage/embedded/messages.h"
#include "storage/embedded/table.h"

namespace supervisorring::store {

struct DiskFailure {
  DiskError error;
  Instant since;
};

class GroupCommit {
 public:
  GroupCommit(Table& table, Disk& disk, const Limits& limits)
      : table_(table), disk_(disk), limits_(limits), synced_(table.header().clock) {}

  // Somebody waits for the changes so far, so they do not wait for more.
  void hurry() { hurries_ = hurries_ || table_.is_changed(); }
  void step(Instant now);
  void written(const std::optional<DiskError>&, Instant now);
  // Blocks until all changes have been attempted.
  void flush();

  std::optional<Instant> next_timeout() const { return under_way_.empty() ? due_ : std::nullopt; }
  // Without a durable disk, everything counts as synced.
  const Clock& synced() const { return disk_.is_durable() ? synced_ : table_.header().clock; }
  const std::optional<DiskFailure>& failure() const { return failure_; }
  bool is_idle() const { return under_way_.empty() && !table_.is_changed(); }
  DiskState state() const;
  bool is_quick() const { return !failure_ && took_ < kAwaitSync; }
  bool is_behind_by(std::size_t bytes) const {
    return table_.backlog() > (failure_ ? limits_.backlog_while_failing : bytes);
  }

 private:
  struct UnderWay {
    Position last;
    Clock clock;
  };
  void begin();

  Table& table_;
  Disk& disk_;
  const Limits limits_;
  Clock synced_;
  std::deque<UnderWay> under_way_;  // several only after flush()
  std::optional<Instant> due_;
  std::optional<Instant> began_;
  Duration took_{};  // by the last transaction
  Instant pauses_until_{};
  bool hurries_ = false;
  std::optional<DiskFailure> failure_;
};

}  // namespace supervisorring::store
