// Directory: which other members hold children that this member owns, for one supervisor.
//
// In each view, every member that runs the supervisor declares to every other one which of that
// member's children it holds. Later it releases each that it no longer holds.
//
// Invariant: once the directory is complete, no member of the view holds a child of this owner
// without an entry here. So the owner may start a child that it neither holds nor finds here.
#pragma once

#include <map>
#include <span>
#include <unordered_map>
#include <vector>

#include "cluster/views/view.h"

namespace supervisorring {

class Directory {
 public:
  // Forgets all entries. `others`: the members from which a declaration is expected.
  void begin(ViewNumber, NodeSet others);

  // A declaration may come in several parts, and before this member has begun its view.
  enum class Part : bool { more, last };
  void declared(const Term& node, ViewNumber, std::span<const Term> ids, Part);
  // The node has offered the child, which it may have started after its declaration.
  void add(const Term& node, const Term& id);
  // The node does not hold the child any more.
  void release(const Term& node, const Term& id);

  ViewNumber view() const { return view_; }
  bool complete() const { return view_ != ViewNumber::none && awaited_.empty(); }
  const NodeSet& awaited() const { return awaited_; }
  // Returns null if no other member holds it. After a partition several may, and this is one.
  const Term* holder(const Term& id) const;

 private:
  struct Early {
    ViewNumber view = ViewNumber::none;
    std::vector<Term> ids;
    Part part = Part::more;
  };

  ViewNumber view_ = ViewNumber::none;
  NodeSet awaited_;
  std::unordered_multimap<Term, Term> holders_;  // by child id
  std::map<Term, Early, Precedes> early_;        // by member
};

}  // namespace supervisorring
