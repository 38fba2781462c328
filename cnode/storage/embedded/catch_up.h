// CatchUp: when a replica fetches what it lacks, and from whom.
//
// It asks one whole replica at a time, for one page at a time, and only while its disk keeps up.
//
// A delta reads the records that have changed, and ends only if they change more slowly than they
// are read. When it does not, a snapshot takes over. That reads each key once, and the changes that
// arrive meanwhile are replayed onto the keys that it has read (LocalCopy::replay).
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
