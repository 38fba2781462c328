// RingStore: gives the same Ring object to all who ask for the ring of the same members.
//
// So a member that goes and comes back costs one ring, not two, and nodes in one program and thread
// can share a store. It keeps the points of members and the last ring but one. All other rings it
// only knows as long as somebody holds them. One thread.
#pragma once

#include <memory>
#include <unordered_map>
#include <vector>

#include "cluster/hash_ring/consistent_hash.h"

namespace supervisorring {

class RingStore {
 public:
  // If few members differ, the new ring is made from `near`. REQUIRES: both lists ascend.
  std::shared_ptr<const Ring> ring_of(const std::vector<Term>& members,
                                      const std::shared_ptr<const Ring>& near,
                                      const std::vector<Term>& near_members);
  // The ring of these members, made from `ring`, which is not null. REQUIRES: they ascend.
  std::shared_ptr<const Ring> of(const std::vector<Term>& members,
                                 const std::shared_ptr<const Ring>& ring);
  // `ring` without these members.
  std::shared_ptr<const Ring> without(const std::shared_ptr<const Ring>& ring,
                                      const std::vector<Term>& gone);

 private:
  struct Known {
    std::vector<Term> members;
    std::weak_ptr<const Ring> ring;
  };

  PointCache points_;
  std::unordered_multimap<std::size_t, Known> known_;  // by a hash of the members
  std::size_t look_at_ = 16;  // at this size, the rings that nobody holds are dropped
  std::shared_ptr<const Ring> before_;
};

}  // namespace supervisorring
