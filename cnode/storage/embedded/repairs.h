// Repairs: replaces damaged records with good copies from other members.
//
// An attempt asks every whole replica. It ends when the record is good, when all have answered in
// vain, or after kAwaitRepair without an answer. The next read or scrub begins another one.
#pragma once

#include <set>

#include "storage/embedded/local_copy.h"
#include "storage/embedded/peers.h"

namespace supervisorring::store {

struct RepairEnded {
  Key key;
  bool is_good;
  bool is_news;  // false: the previous attempt has ended likewise, or nothing was damaged here
};

class Repairs {
 public:
  Repairs(LocalCopy& copy, Peers& peers) : copy_(copy), peers_(peers) {}

  // These may throw DiskError.
  void begin(const Key&, Instant now);
  void received(const Member&, const Copy&);
  void step(Instant now);
  // Asks again those whose copies were too old, and tries more of the damaged records.
  void tick(Instant now);
  void changed(const Key&);

  // The rows of only one copy are fetched at a time.
  bool needs_rows_of(const Key& key) const {
    return attempts_.contains(key) && !peers_.bring_copy_of(key);
  }
  std::vector<RepairEnded> take_ended() { return std::exchange(ended_, {}); }
  std::size_t damaged() const { return damaged_.size(); }
  std::size_t repaired() const { return repaired_; }

 private:
  struct Attempt {
    Instant until;
    std::set<Member> awaited;
    bool was_damaged;
  };
  bool is_good(const Key&);

  LocalCopy& copy_;
  Peers& peers_;
  std::map<Key, Attempt> attempts_;
  std::set<Key> damaged_;  // those for which no good copy was found
  Key retried_;
  std::size_t repaired_ = 0;
  std::vector<RepairEnded> ended_;
};

}  // namespace supervisorring::store
