// CatchUp: when a replica fetches what it lacks, and from whom.
//
// It asks one whole replica at a time, for one page at a time, and only while its disk keeps up.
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

  // It may throw DiskError.
  void received(const Member&, Peer&, const Page&, Instant now);
  void step(Instant now);

  // Returns nullopt unless a transfer of several pages is under way, or has to be.
  std::optional<CopyProgress> progress() const;
  bool is_fetching() const;
  std::optional<Instant> next_timeout() const { return next_; }

 private:
  bool is_source(const Peer&) const;
  void review(Peer&, Instant now);
  void fetch(const Member&, Peer&, Instant now);

  LocalCopy& copy_;
  Peers& peers_;
  GroupCommit& disk_;
  const Limits limits_;
  std::int64_t requests_ = 0;
  std::optional<CopyProgress> progress_;
  std::optional<Instant> next_;
};

}  // namespace supervisorring::store
