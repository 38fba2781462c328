// Electorate: which members should vote, so that the BEAM members need no C node for a quorum.
//
// One bug in a C++ worker can end all C nodes at once. So while the BEAM members are more than half
// of the cluster size, C nodes get only some votes, and they never break a tie beside a BEAM:
//
//   BEAM members                         votes of C nodes
//   at most half of the cluster size     all, since the ring needs them
//   one or two                           as many as there are BEAM members
//   three or more                        as many as the BEAM members fall short of the cluster size
//
// A member under `keep_all` announces no cluster size. While such a member is in the view, C nodes
// keep their votes.
#pragma once

#include <map>

#include "cluster/views/view.h"

namespace supervisorring {

// Returns how many C nodes should vote beside that many BEAM members, or SIZE_MAX if all should.
std::size_t votes_of_c_nodes(std::size_t beams, std::size_t cluster_size);

// What the members have announced about themselves. It outlasts their connections.
class Electorate {
 public:
  enum class Kind : std::uint8_t {
    beam,
    c_node,
    under_keep_all,  // It has not changed to `quorum` yet, and has announced no size.
  };
  struct Member {
    Kind kind;
    std::size_t cluster_size = 0;  // 0: it has no such setting
  };

  void set(const Term& node, Member member) { members_.insert_or_assign(node, member); }
  template <class Predicate>
  void forget_if(Predicate is_gone) {
    std::erase_if(members_, [&](const auto& each) { return is_gone(each.first); });
  }

  bool knows(const Term& node) const { return members_.contains(node); }
  bool is(const Term& node, Kind) const;
  // Returns the BEAM members among `nodes`, or none if one of `nodes` is under `keep_all`.
  NodeSet beams_among(const NodeSet& nodes) const;
  // Returns the voters of a ring that stores none. A tie goes to the one that has been in the views
  // for longest. All who know `nodes` and `last` get the same result.
  Voters voters_among(const NodeSet& nodes, const View* last = nullptr) const;

 private:
  std::map<Term, Member, Precedes> members_;
};

}  // namespace supervisorring
