// ReplicatedLists: the dynamic children of all supervisors that name no handler, known to all our
// members. Each child is an entry of one replicated map (replica/): {Supervisor, Id} => its spec.
//
// There is one for each node, on its thread. list_of() makes the ChildList of a supervisor. What
// other members say comes from the peer process, what the disk has written by persisted().
#pragma once

#include <memory>
#include <unordered_map>
#include <vector>

#include "cluster/child_list.h"
#include "cluster/shared_map.h"
#include "term/ordered_table.h"

namespace supervisorring {

// Members that know a change when it is answered: losing any one then loses nothing.
inline constexpr std::size_t kListCopies = 2;

class ReplicatedLists : public SharedMap {
 public:
  explicit ReplicatedLists(SupervisionState& all)
      : SharedMap(all, "children", "the list of added children", kListCopies) {}

  std::unique_ptr<ChildList> list_of(const Term& supervisor);

  // ---- for the lists ------------------------------------------------------------------------
  // `then` gets ok when it is acknowledged, or {error, Why}.
  void write(ProcessContext&, const Term& supervisor, const Term& id,
             const std::optional<Term>& spec, ChildList::Answer then);
  // As those of ChildList.
  void retract(ProcessContext&, const Term& supervisor, const Term& id, ChildList::Answer then);
  void confirm(ProcessContext&, const Term& supervisor, const Term& id, ChildList::Answer then);
  bool is_confirmed(const Term& supervisor, const Term& id) const {
    return is_acknowledged(tuple(supervisor, id));
  }
  // A member runs the Elixir library: it would end children that no handler names.
  bool legacy_member_up() const;
  SharedSpecs children(const Term& supervisor) const;
  SharedSpec find(const Term& supervisor, const Term& id) const;  // null: it is not there
  bool keeps(const Term& supervisor, const Term& id) const {
    return !map().find(tuple(supervisor, id)).empty();
  }
  std::size_t size() const { return map().entries().size(); }
  // For a backup (api/backup.h). Returns [] for an entry that is no child. REQUIRES: i < size().
  Term record_at(std::size_t i) const;
  // One child for each module that starts any: for a node that asks whether it can run them all.
  SharedSpecs one_of_each_module(const Term& supervisor);
  // Those after the first `read` changes, which becomes the number of all. nullopt: some of them
  // are not known any more, or concern a static child.
  std::optional<NamedChanges> changes(const Term& supervisor, std::uint64_t& read);

  void sweep(ProcessContext&) override;
  void forget_callers() override { SharedMap::forget_callers(), unheard_.clear(); }

 private:
  struct Children {
    RecentChanges changes;
    // Modules that start children, each with one of them; none: they are to be looked for.
    std::optional<OrderedTable<Term, Term>> modules;
    bool told = false;  // the child manager here knows that there are changes
  };
  // A child that was deleted here before this member has heard of it.
  struct Unheard {
    Term supervisor, id;
    Instant until;
    ChildList::Answer then;
  };

  void changed(ProcessContext&, const Term& key) override;
  void settled(ProcessContext&) override;  // children are known now that were deleted before
  bool is_static(const Term& supervisor, const Term& id) const;

  std::unordered_map<Term, Children> supervisors_;
  std::vector<Unheard> unheard_;
};

}  // namespace supervisorring
