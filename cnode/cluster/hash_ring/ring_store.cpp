#include "cluster/hash_ring/ring_store.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace supervisorring {

namespace {

constexpr std::size_t kMergedOneByOne = 4;  // more changes at once are cheaper as a new ring

std::size_t hash_of(const std::vector<Term>& members) {
  std::size_t hash = members.size();
  for (const Term& member : members)
    hash = hash * 0x9E3779B97F4A7C15ull + std::hash<Term>()(member);
  return hash;
}

// Usually one member has come or gone, which costs one merge.
std::shared_ptr<const Ring> make(const std::vector<Term>& members, std::shared_ptr<const Ring> ring,
                                 const std::vector<Term>& near_members, PointCache& points) {
  std::vector<Term> gone, come;
  std::ranges::set_difference(near_members, members, std::back_inserter(gone), precedes);
  std::ranges::set_difference(members, near_members, std::back_inserter(come), precedes);
  if (gone.size() + come.size() > kMergedOneByOne) return Ring::make(members, &points);
  for (const Term& member : gone) ring = ring->without(member);
  for (const Term& member : come) ring = ring->with(member, &points);
  return ring;
}

}  // namespace

std::shared_ptr<const Ring> RingStore::ring_of(const std::vector<Term>& members,
                                               const std::shared_ptr<const Ring>& near,
                                               const std::vector<Term>& near_members) {
  // Held until the end: it may be the ring that is asked for.
  const auto before = std::exchange(before_, near);
  const std::size_t hash = hash_of(members);
  const auto [first, last] = known_.equal_range(hash);
  for (auto known = first; known != last; ++known) {
    if (known->second.members != members) continue;
    if (auto ring = known->second.ring.lock()) return ring;
  }
  auto ring = make(members, near, near_members, points_);
  if (known_.size() >= look_at_) {
    std::erase_if(known_, [](const auto& each) { return each.second.ring.expired(); });
    look_at_ = std::max<std::size_t>(16, 2 * known_.size());
  }
  known_.emplace(hash, Known{members, ring});
  return ring;
}

std::shared_ptr<const Ring> RingStore::of(const std::vector<Term>& members,
                                          const std::shared_ptr<const Ring>& ring) {
  const std::vector<Term> now = sorted_members(*ring);
  if (members == now) return ring;
  auto before = before_;
  auto other = ring_of(members, ring, now);
  before_ = std::move(before);
  return other;
}

std::shared_ptr<const Ring> RingStore::without(const std::shared_ptr<const Ring>& ring,
                                               const std::vector<Term>& gone) {
  std::vector<Term> rest = sorted_members(*ring);
  std::erase_if(rest,
                [&](const Term& each) { return std::ranges::find(gone, each) != gone.end(); });
  return of(rest, ring);
}

}  // namespace supervisorring
