// CatchUp: when a replica fetches what it lacks, and from whom.
//
// It asks one whole replica at a time, for one page at a time, and only while its disk keeps up.
// The pages of a far source grow from 256 KiB to 4 MiB. While others write, a first copy pauses
// between its pages to leave time for the calls, whose rate meanwhile is in
// docs/internals/measurements.md.
//
// A *delta* reads the changes that the receiver's clock lacks (history.h). A *snapshot* compares
// all keys, and any source can continue it. It serves a new replica, or one that is behind the
// horizon.
//
// A delta ends only if the records change more slowly than they are read. So a snapshot takes over
// when the delta has wasted as many pages as a snapshot would need. Before each page of a snapshot,
// the receiver applies the writers' changes to the keys that it has already copied, and drops those
// of later keys (LocalCopy::replay). So it is current after one pass, and holds only the changes
// that arrive during one page.
//
// A supervisor's start_link waits up to 5 s for a first copy. Under `quorum`, a member that falls
// behind and fetches for over 5 s is fenced until it has caught up.
#pragma once

#include "storage/embedded/group_commit.h"
#include "storage/embedded/local_copy.h"
#include "storage/embedded/peers.h"

namespace supervisorring::store {

struct CopyProgress {
  Member source;  // empty while no member can give the data
  std::size_t copied = 0, total = 0;
};

class CatchUp {
 public:
  CatchUp(LocalCopy& copy, Peers& peers, GroupCommit& disk, const Limits& limits)
      : copy_(copy), peers_(peers), disk_(disk), limits_(limits) {}

  // A partial replica takes no source that lacks these writes.
  void require(const LostWrites& writes) { required_ = writes; }
  // It may throw DiskError.
  void received(const Member&, Peer&, const Page&, const Fence& of_source, Instant now);
  // The rows of its page cannot be fetched.
  static void page_failed(Peer&, Instant now);
  void step(Instant now);

  // Returns nullopt unless a transfer of several pages is under way, or has to be.
  std::optional<CopyProgress> progress() const;
  bool is_fetching() const;
  std::optional<Instant> next_timeout() const { return next_; }

 private:
  // A delta of several pages.
  struct Chase {
    Clock goal;                   // It is what the source had at the beginning.
    std::int64_t pages_left = 0;  // So many more may bring records that have changed since.
  };

  void begin_chase(const Page&);
  void count_page(const Page&, std::size_t growth);
  bool needs_snapshot() const;
  bool is_source(const Peer&) const;
  void review(Peer&, Instant now);
  void fetch(const Member&, Peer&, Instant now);

  LocalCopy& copy_;
  Peers& peers_;
  GroupCommit& disk_;
  const Limits limits_;
  std::int64_t requests_ = 0;
  std::optional<CopyProgress> progress_;
  std::optional<Chase> chase_;
  Clock source_clock_;  // It is that of the last page.
  LostWrites required_;
  std::optional<Instant> next_;
};

}  // namespace supervisorring::store
