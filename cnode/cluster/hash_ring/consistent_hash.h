// Consistent hashing: which member owns a key.
//
// Follows supervisorring's ConsistentHash (Elixir), bit for bit. Each member has 300 points,
// sha1(term_to_binary(<<Name/binary, (integer_to_binary(I))/binary>>)) for I = 1..300. A key is at
// sha1(term_to_binary(Key)), and its owner is the member of the first point at or after it. The key
// of a child is {Supervisor, ChildId}. Make a Ring of the up members, and ask it for owner_of().
//
// A member may have several seats on a ring, and then owns so many times as much. Its second seat
// has the points 301..600, and so on: all other points stay where they are.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "cluster/hash_ring/aligned_allocator.h"
#include "otp/util/shared_function.h"
#include "supervisorring/external_format.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

inline constexpr std::uint32_t kPointsPerMember = 300;
inline constexpr std::size_t kMaxCachedMembers = 4'096;  // of PointCache: 3.6 KB each
inline constexpr std::size_t kMaxKeyMapDepth = 256;      // levels of a key that contains maps

// How keys are written before they are hashed: all members of a ring must agree on it.
// minor_version_1 is how OTP 25 and below writes them, minor_version_2 how OTP 26 and above does.
using HashFormat = AtomEncoding;
HashFormat hash_format_of_otp(int release);
int otp_of_hash_format(HashFormat format);  // 25 or 26

using Digest = std::array<unsigned char, 20>;  // SHA-1, most significant byte first
Digest sha1(BytesView bytes);

// Where `key` lies. Maps are hashed in the order of their keys. One of more than 32 keys is
// refused, because legacy members hash it in another order.
Result<Digest> key_digest(const Term& key, HashFormat format);
// Refuses none, and hashes maps in the order that `key` holds. Only right if that is the order in
// which the VMs of the ring write them.
Digest key_digest_as_written(const Term& key, HashFormat format);
// Of {Supervisor, ChildId}. A child that is pinned to `node` lies at one of that member's points.
// So it is its owner while it is eligible, and after it another.
Result<Digest> child_digest(const Term& supervisor, const Term& id, HashFormat format,
                            const Term& node = Term());
// The point number `number` of a member: 1..300, of its second seat 301..600.
Digest point_digest(const Term& member, std::uint32_t number);

// The 300 points of one seat of a member, ascending.
struct MemberPoints {
  std::vector<std::uint64_t> prefixes;  // the first 64 bits of each digest
  std::vector<std::uint16_t> numbers;   // 1..300, whatever seat it is
};

// Remembers points, so that a member that comes back is not hashed again. Full, it begins anew.
class PointCache {
 public:
  // `seat`: 0 is the member's first.
  std::shared_ptr<const MemberPoints> points_of(const Term& member, std::size_t seat = 0);

 private:
  std::unordered_map<Term, std::vector<std::shared_ptr<const MemberPoints>>> points_;
};

// The points of a set of members; immutable, so it can be kept and read from any thread.
class Ring {
 public:
  // `members`: atoms; one that is named N times has N seats. `cache` may be null.
  static std::shared_ptr<const Ring> make(std::span<const Term> members,
                                          PointCache* cache = nullptr);
  // A ring with one seat more or less, which costs less than make(). Without a member that it does
  // not have, it is equal.
  std::shared_ptr<const Ring> with(const Term& member, PointCache* cache = nullptr) const;
  std::shared_ptr<const Ring> without(const Term& member) const;

  bool empty() const { return members_.empty(); }
  std::size_t size() const { return members_.size(); }  // seats
  // In no particular order, once for each seat; owner_index() is an index of it.
  std::span<const Term> members() const { return members_; }
  bool has(const Term& member) const;
  std::size_t point_count() const { return prefixes_.size(); }

  // REQUIRES: !empty()
  std::size_t owner_index(const Digest& key) const;
  const Term& owner(const Digest& key) const { return members_[owner_index(key)]; }
  // Owner of the child `id` of `supervisor`. Error: the ring is empty, or key_digest() refuses it.
  Result<Term> owner_of(const Term& supervisor, const Term& id, HashFormat format) const;

  // Point `i` in ascending order. REQUIRES: i < point_count()
  struct Point {
    Digest digest;
    const Term& member;
    std::uint32_t number;  // as in point_digest()
  };
  Point point(std::size_t i) const;
  // The point that decides who owns the key. REQUIRES: !empty()
  Point point_of(const Digest& key) const;
  std::uint64_t position(std::size_t i) const { return prefixes_[i]; }  // of point `i`
  // The place of its member in members().
  std::size_t member_at(std::size_t i) const { return places_[i] >> kNumberBits; }
  // Legacy members hang when two members share a point, as "n1" ++ "11" and "n11" ++ "1" do. Here
  // it belongs to the member whose name sorts first.
  std::vector<std::pair<Term, Term>> members_that_share_a_point() const;

 private:
  Ring() = default;
  void index_points();
  static unsigned index_bits(std::size_t points);
  // Fills the bucket of these top bits. Its points begin with `first`; gives the next one after
  // them.
  std::size_t fill_bucket(std::size_t top, std::size_t first);
  // Fills the buckets that show point `i`.
  void refill_around(std::size_t i);
  // The first point at or after `key`; point_count() when all are before it.
  std::size_t first_point_from(const Digest& key) const;
  // The points before those of members_[index].
  std::uint32_t points_before(std::size_t index) const;
  std::uint32_t number_at(std::uint32_t place) const {
    return points_before(place >> kNumberBits) + (place & kNumberMask);
  }
  Digest digest_at(std::uint32_t place) const {
    return point_digest(members_[place >> kNumberBits], number_at(place));
  }
  // Whether the point (prefix, place) comes before the other.
  bool comes_before(std::uint64_t prefix, std::uint32_t place, std::uint64_t other_prefix,
                    std::uint32_t other_place) const;

  static constexpr unsigned kNumberBits = 9;  // of a place: 1..300
  static constexpr std::uint32_t kNumberMask = (1u << kNumberBits) - 1;

  std::vector<Term> members_;
  // The points, ascending: 64 bits of each digest, and member index << kNumberBits | number. Where
  // the 64 bits are equal the whole digests decide.
  std::vector<std::uint64_t> prefixes_;
  std::vector<std::uint32_t> places_;

  // The index: a bucket for each value of the top bits, one cache line long. It holds the next 32
  // bits of its points and their members, and then the member of the next point of the ring. A key
  // that these 32 bits do not decide, or whose bucket is too full, is searched for.
  static constexpr std::size_t kBucketPoints = 8;
  static constexpr std::size_t kMeanPoints = 6;  // at most; then one bucket in seven is too full
  struct alignas(64) Bucket {
    std::array<std::uint32_t, kBucketPoints> cuts;
    std::array<std::uint32_t, kBucketPoints> owners;
  };
  std::vector<Bucket, AlignedAllocator<Bucket>> buckets_;
  unsigned shift_ = 63;  // 64 - (number of top bits)
};

// Its members() in the order of their names.
std::vector<Term> sorted_members(const Ring&);

// Where a digest lies on the ring: its first 64 bits.
std::uint64_t position_of(const Digest& digest);
// Visits each arc whose keys may have another owner in `after` than in `before`, in ascending
// order, by the first and last position of its keys. REQUIRES: neither is empty.
void for_each_changed_arc(
    const Ring& before, const Ring& after,
    const SharedFunction<void(std::uint64_t first, std::uint64_t last)>& visit);

// One line of `ringnode place`, "owner<TAB>term". `line` is an Erlang term, or 0x and the hex of
// its external form, as a VM wrote it. With `supervisor` the key is {Supervisor, Term}.
Result<std::string> place_line(const Ring& ring, HashFormat format,
                               const std::optional<Term>& supervisor, std::string_view line);

}  // namespace supervisorring
