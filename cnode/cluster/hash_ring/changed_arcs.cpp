// Two rings side by side: between one point of either and the next each has one owner.
#include <algorithm>
#include <limits>

#include "cluster/hash_ring/consistent_hash.h"

namespace supervisorring {

namespace {

// The points of a ring, position by position.
class Points {
 public:
  explicit Points(const Ring& ring) : ring_(ring) {}

  bool at_end() const { return at_ == ring_.point_count(); }
  std::uint64_t position() const { return ring_.position(at_); }
  // Who owns the keys before the next point. Behind the last point that is the first one's member.
  std::size_t owner() const { return ring_.member_at(at_end() ? 0 : at_); }
  // Passes all points at `position`. True: there were several, which only whole digests tell apart.
  bool pass(std::uint64_t position) {
    const std::size_t first = at_;
    while (!at_end() && ring_.position(at_) == position) ++at_;
    return at_ - first > 1;
  }

 private:
  const Ring& ring_;
  std::size_t at_ = 0;
};

// For each of its members() a number, which is that member's on other rings too.
std::vector<std::size_t> numbers(const Ring& ring, std::unordered_map<Term, std::size_t>& known) {
  std::vector<std::size_t> out;
  for (const Term& member : ring.members())
    out.push_back(known.try_emplace(member, known.size()).first->second);
  return out;
}

}  // namespace

// A key at the position of a point belongs to either side of it, as its whole digest says. So arcs
// share the positions in which they meet.
void for_each_changed_arc(
    const Ring& before, const Ring& after,
    const std::function<void(std::uint64_t first, std::uint64_t last)>& visit) {
  std::unordered_map<Term, std::size_t> known;
  const auto old_numbers = numbers(before, known), new_numbers = numbers(after, known);
  Points old_points(before), new_points(after);
  constexpr std::uint64_t kLast = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t begin = 0;
  std::optional<std::uint64_t> open;  // where the arc under way begins
  for (bool more = true; more;) {
    more = !old_points.at_end() || !new_points.at_end();
    const std::uint64_t end = !more ? kLast
                                    : std::min(old_points.at_end() ? kLast : old_points.position(),
                                               new_points.at_end() ? kLast : new_points.position());
    const bool differs = old_numbers[old_points.owner()] != new_numbers[new_points.owner()];
    if (differs && !open) open = begin;
    if (!differs && open) visit(*std::exchange(open, std::nullopt), begin);
    if (!more) break;
    const bool old_several = old_points.pass(end), new_several = new_points.pass(end);
    if ((old_several || new_several) && !open) visit(end, end);
    begin = end;
  }
  if (open) visit(*open, kLast);
}

}  // namespace supervisorring
