// Outbox: how this member's writes and read barriers reach the others, and when they are done.
//
// A write commits in one of two ways:
//   1. Every member of the view has it, and the disks of a quorum are less than kMaxUnsyncedTime
//      behind. With `sync` or after require_sync(), they have synced it.
//   2. With `sync`, or while a member lags, a strict majority of each set of voters has synced it,
//      and has said so in this member's view.
// Writes commit in their order.
//
// With `sync`, the members that a quick commit has not needed become spares. They get the writes in
// batches, which saves messages and syncs. That ends when a write is slow, when any member has a
// barrier, and at each tick.
//
// A member may therefore lack a committed write. A barrier passes when a majority has answered a
// later message and all that it had is here, as with Raft's ReadIndex.
//
// Under `keep_all`, a write commits when every member of the view has it in memory. The same holds
// under `quorum` with `sync: false`, unless a member lags. Two kinds of write then still wait for a
// quorum's disks: one that puts a message or a receipt, and one that inherits side rows from
// another writer. So a power cut loses neither a message that has been sent, nor the receipt of one
// that its sender has erased.
//
// When the disks fall too far behind, writes wait for a majority of them under `quorum`, and
// otherwise for the fastest one. With `sync: false`, a minority that lags delays a save by up to
// 100 ms, and writes then wait for the disks of a majority until it has caught up.
#pragma once

#include "cluster/crdt/broken_invariant.h"
#include "storage/embedded/group_commit.h"
#include "storage/embedded/peers.h"

namespace supervisorring::store {

class Outbox {
 public:
  Outbox(Member self, Writer writer, const Group& group, Peers& peers, GroupCommit& disk,
         const Limits& limits)
      : self_(std::move(self)),
        writer_(writer),
        group_(group),
        peers_(peers),
        disk_(disk),
        limits_(limits) {}

  // Where there are voters, this write waits for their disks. Call it before add().
  void require_sync(Sequence);
  void add(Change, Instant now);
  // The barrier has passed when passed() reaches the result.
  Round add_barrier(Instant now);
  // The peer has just been told the clock, so it needs only what follows.
  void begin_with(Peer& peer) const {
    peer.sent = round_;
    peer.told = last_;
  }
  // A member is active in a view only when it has all earlier writes, so the barriers pass.
  void view_changed();
  // Sends what has gathered.
  void send_now();
  // The same, even if nothing has. Returns the message's round.
  Round ping();
  // The next step sends what has been held back, and the spares get each write at once again.
  void end_sparing();
  // Asks again for answers that may have been lost.
  void remind(Instant now);
  void step(const Clock&, Instant now);

  Sequence last() const { return last_; }
  Sequence committed() const { return committed_; }
  Round passed() const { return passed_; }
  bool somebody_lags() const { return lags_; }
  // Returns when the oldest write was made that too few disks have.
  std::optional<Instant> unsynced_since() const;
  std::vector<Member> awaited() const;
  std::optional<Instant> next_timeout() const;
  BrokenInvariant check_invariants() const;

 private:
  struct Burst {
    std::shared_ptr<const Message> message;
    Peer::InFlight facts;
  };
  struct Made {
    Sequence last;
    Instant at;
  };
  struct Barrier {
    Round round;
    std::optional<Clock> needs;
  };

  struct Sparing {
    Duration patience;                       // with a write that too few disks have
    std::optional<Instant> held_since = {};  // of the writes that the spares lack
  };

  void cut();
  bool majority_suffices() const;
  bool is_answered() const;
  void transmit();
  void choose_spares(Duration commit_took);
  void serve_spares(Instant now);
  void send_batch(const Member&, Peer&);
  void commit(Instant now);
  std::optional<Instant> next_for_spares() const;
  void pass_barriers(const Clock&);
  template <class Progress>
  std::int64_t of_majorities(std::int64_t own, Progress) const;
  Sequence on_disks() const;

  const Member self_;
  const Writer writer_;
  const Group& group_;
  Peers& peers_;
  GroupCommit& disk_;
  const Limits limits_;

  std::vector<Change> gathered_;
  std::size_t gathered_bytes_ = 0;
  std::optional<Instant> gathered_since_;
  std::deque<Burst> bursts_;  // those that some peer has not been sent, by consecutive rounds
  std::size_t burst_bytes_ = 0;
  Round round_ = 0, passed_ = 0;
  Sequence last_ = 0, committed_ = 0;
  std::deque<Made> unconfirmed_, unsynced_;
  std::deque<Sequence> needing_sync_;
  std::deque<Barrier> barriers_;
  bool lags_ = false;
  std::optional<Sparing> sparing_;  // It is set while some peer is a spare.
};

}  // namespace supervisorring::store
