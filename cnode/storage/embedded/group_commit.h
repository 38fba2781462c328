// GroupCommit: when a Table's changes go to its Disk, and how much of them is synced.
//
// One transaction is under way at a time. After a failure, the next one repeats its rows.
#pragma once

#include <deque>

#include "storage/embedded/messages.h"
#include "storage/embedded/table.h"
#include "storage/embedded/write_timer.h"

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
  // While it is paused, only flush() begins a transaction.
  void pause(bool is_paused) { is_paused_ = is_paused; }
  void step(Instant now);
  void written(const std::optional<DiskError>&, Instant now);
  // Blocks until all changes have been attempted.
  void flush();

  std::optional<Instant> next_timeout() const {
    return under_way_.empty() && !is_paused_ ? due_ : std::nullopt;
  }
  // Without a durable disk, everything counts as synced.
  const Clock& synced() const { return disk_.is_durable() ? synced_ : table_.header().clock; }
  const std::optional<DiskFailure>& failure() const { return failure_; }
  bool is_paused() const { return is_paused_; }
  bool is_idle() const { return under_way_.empty() && !table_.is_changed(); }
  DiskState state() const;
  bool is_quick() const { return !failure_ && timer_.last() < kAwaitSync; }
  const WriteTimer& timer() const { return timer_; }
  bool is_behind_by(std::size_t bytes) const {
    return table_.backlog() > (is_down() ? limits_.backlog_while_failing : bytes);
  }
  // Tells whether a draft may get its next page. Ordinary writes share a transaction with these.
  bool takes_page() const {
    if (is_down()) return !is_behind_by(0);
    return table_.branches().unwritten_pages() < limits_.unwritten_pages;
  }

 private:
  struct UnderWay {
    Position last;
    Clock clock;
  };
  void begin();
  // A member serves from memory while its disk is down. A first copy has no need to.
  bool is_down() const {
    return failure_ || (hangs_ && table_.header().copy_state == CopyState::whole);
  }

  Table& table_;
  Disk& disk_;
  const Limits limits_;
  Clock synced_;
  std::deque<UnderWay> under_way_;  // several only after flush()
  std::optional<Instant> due_;
  WriteTimer timer_;
  Instant pauses_until_{};
  bool hurries_ = false, is_paused_ = false, hangs_ = false;
  std::optional<DiskFailure> failure_;
};

}  // namespace supervisorring::store
