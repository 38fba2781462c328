// RingPlan: which children would have another owner if the members of the ring were others.
//
// Pure placement, the same that the ring itself does (cluster/hash_ring/consistent_hash.h): nothing
// is started, moved or sent.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "cluster/hash_ring/consistent_hash.h"

namespace supervisorring {

// `with` it, or without it.
struct MemberChange {
  bool with;
  Term node;
};

// The ring after these changes, in their order. Error: a member that is to come and is there, or to
// go and is not; nobody would be left.
Result<std::shared_ptr<const Ring>> changed_ring(std::shared_ptr<const Ring> ring,
                                                 std::span<const MemberChange> changes);

struct PlannedMoves {
  Term from, to;
  std::size_t count = 0;
  std::vector<Term> ids;  // the first of them
};
struct SupervisorPlan {
  std::size_t children = 0;  // that can be placed
  std::size_t moves = 0;
  std::vector<PlannedMoves> moves_between;  // in the order of the names of `from`, then `to`
};

// Takes one child after the other, each once, by where it lies on the ring. On an empty ring the
// owner is `none`. Of each pair of members at most `ids_limit` ids are listed.
class MovesPlan {
 public:
  MovesPlan(std::shared_ptr<const Ring> before, std::shared_ptr<const Ring> after,
            std::size_t ids_limit)
      : before_(std::move(before)), after_(std::move(after)), ids_limit_(ids_limit) {}

  void add(const Term& id, const Digest& place);
  SupervisorPlan take();
  const Ring& after() const { return *after_; }

 private:
  std::shared_ptr<const Ring> before_, after_;
  std::size_t ids_limit_;
  SupervisorPlan plan_;
  std::map<std::pair<std::string, std::string>, PlannedMoves> between_;
};

}  // namespace supervisorring
