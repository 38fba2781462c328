// KnownChildren: the children of one supervisor that this member knows of, wherever they run, and
// which of them a change of the ring concerns.
//
// Keys are hashed once, and children are found by where they lie on the ring, so that a change
// costs what it moves. to_place() gives the children to look at, in the order in which they became
// known. changes() and seen() are for those whose list or supervisor has changed.
#pragma once

#include <memory>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "cluster/crdt/broken_invariant.h"
#include "placement/manager/members_view.h"
#include "placement/manager/position_index.h"
#include "placement/manager/retries.h"

namespace supervisorring {

// How the ring gives a child its owner.
enum class Anchor : std::uint8_t {
  none,  // Its id cannot be placed, so it has no position and no owner.
  ring,  // Its position decides.
  node,  // Its position decides while its node is on the ring. Otherwise it waits for that node.
};

// What this member has done about the child since it became the owner.
//
//   due -> queued -> taken   ChildStarts queues it, and takes it from the queue.
//   due -> taken             It is found here, or the other members are asked for it.
//   taken -> queued          It is tried again, or the ring has changed.
//   any -> due               It belongs elsewhere, or this member has stopped it.
enum class StartTurn : std::uint8_t {
  due,     // The next look at it starts it.
  queued,  // It is in the queue of ChildStarts.
  taken,   // If it is missing, it has ended for good, and only a change of the ring starts it.
};

// What a change of the ring reads of every child it concerns comes first.
struct KnownChild {
  // On the ring: 64 bits of its digest. The others would decide one child in 10^16.
  std::uint64_t position = 0;
  Anchor anchor = Anchor::none;
  StartTurn turn = StartTurn::due;
  // These facts are independent of the two states and of each other.
  bool in_table = false;    // False: it is surely not in the local supervisor's table.
  bool wanted : 1 = false;  // It is static, or a handler names it. Otherwise it only runs here.
  bool had_other_owner : 1 = false;
  bool has_just_run_elsewhere : 1 = false;  // and has not started here since
  bool is_placed : 1 = false;  // Its instance here comes from a list or a handoff, not a request.
  bool is_redefined : 1 = false;  // Its instance here may be of an earlier definition.
  std::uint32_t number = 0;       // in the order in which they became known
  // By the last settled ring, a name() of KnownChildren; null before the first. []: nobody, since
  // its node owns nothing
  const Term* owner = nullptr;
  SharedSpec spec;  // null: the members' list is asked for it

  bool has_position() const { return anchor != Anchor::none; }
  bool is_queued() const { return turn == StartTurn::queued; }
  // A start that is queued stays so.
  void take_turn() { turn = is_queued() ? turn : StartTurn::taken; }
  bool is_owned_by(const Term& member) const { return owner && *owner == member; }
  Term node() const { return spec ? spec->node : Term(); }  // that it is pinned to; []: none
  bool waits_for_node() const { return spec && spec->node_down == NodeDown::wait; }
  void keep(const SharedSpec& its) {
    spec = its->in_list && !its->is_pinned() ? SharedSpec() : its;
  }
};

// For its node, which is not on that ring.
inline bool waits(const KnownChild& child, const Ring& ring) {
  return child.anchor == Anchor::node && !ring.has(child.node());
}
// []: nobody, since it waits. REQUIRES: it has a position, and the ring a member.
Term owner_on(const Ring& ring, const KnownChild& child);
// The same by the members' ring. Returns nullopt if the child has no position, or nobody is up.
std::optional<Term> current_owner(const MembersView&, const KnownChild&);

class KnownChildren {
 public:
  using Item = std::pair<const Term, KnownChild>;

  KnownChildren(Term self, ChildEffects& effects);

  // The supervisor whose table is looked at, or null. All children are to be placed again.
  void attach(const Supervisor* local) { local_ = local, placed_by_.reset(); }
  const Supervisor* local() const { return local_; }
  // As the supervisor's table has it; nullopt: it is not there. running(): or it does not run.
  std::optional<Supervisor::View> view(const Term& id) const {
    return local_ ? local_->find(id) : std::nullopt;
  }
  std::optional<Supervisor::View> running(const Term& id) const;
  bool is_busy(const Term& id) const;  // in the supervisor's table and not down

  bool is_ours(const KnownChild* child) const { return child && child->is_owned_by(self_); }
  // Another member owns it.
  bool belongs_elsewhere(const KnownChild* child) const {
    return child && child->owner && child->owner->is_atom() && !is_ours(child);
  }
  bool has_failed_over(const Term& id) const;
  // Goes by the ring without the members that leave. The child need not be known.
  Result<Term> owner_of(const Term& id, const MembersView&) const;
  // The member that the child waits for, as it is not on that ring; []: it does not wait.
  Term waits_for(const Term& id, const Ring&) const;

  KnownChild& add(const SharedSpec&);
  const Term* name(const Term& member) { return &*names_.insert(member).first; }
  KnownChild* find(const Term& id);  // null: not known
  const KnownChild* find(const Term& id) const {
    return const_cast<KnownChildren*>(this)->find(id);
  }
  void forget(const Term& id) { forget(children_.find(id)); }
  template <class Predicate>
  void forget_if(Predicate&& gone) {
    for (auto it = children_.begin(); it != children_.end();)
      it = gone(it->first, it->second) ? forget(it) : std::next(it);
  }
  void want_none() {
    for (auto& [id, child] : children_) child.wanted = false;
  }
  std::size_t size() const { return children_.size(); }
  // How many each member owns. Goes through all.
  std::unordered_map<Term, std::size_t> owned() const;
  // Those that wait for their node, as which_children lists them: {Id, undefined, Type, Modules}.
  std::vector<Term> waiting() const;
  const std::shared_ptr<const Ring>& placed_by() const { return placed_by_; }
  auto ids() const { return std::views::keys(children_); }
  // Where it lies on the ring, as far as is known here: a pin may not be known yet.
  Result<Digest> key_of(const Term& id, HashFormat) const;
  Result<Digest> key_of(const Term& id) const { return key_of(id, format_); }

  void set_format(HashFormat);
  void forget_owners();
  // `ring_change`: only what that concerns, where it is known.
  std::vector<Item*> to_place(const std::shared_ptr<const Ring>&, bool ring_change, const Retries&);
  // The ids of what has changed here since all were placed by this ring. False: not known.
  bool changes(const std::shared_ptr<const Ring>&, std::vector<Term>& ids) const;
  void are_placed();
  bool are_placed_by(const std::shared_ptr<const Ring>& ring) const {
    return local_ && placed_by_ && placed_by_ == ring;
  }
  // It is known, or it is in the supervisor's table. Null: neither.
  Item* seen(const Term& id);
  // To be looked at when the ring changes.
  void look_again(const Term& id);
  // Takes up what has changed in the supervisor, before that forgets it.
  void absorb_changes();
  BrokenInvariant check_invariants() const;

 private:
  using Table = OrderedTable<Term, KnownChild>;
  Table::iterator forget(Table::iterator);
  void put_on_ring(Table::iterator);
  void unplace(Table::iterator);
  std::vector<Item*> all();
  bool changed_since(std::vector<Term>& ids) const;
  bool find_concerned(const Ring&, const Retries&, std::vector<Item*>& out);

  const Term self_;
  ChildEffects& effects_;
  const Supervisor* local_ = nullptr;
  HashFormat format_ = HashFormat::minor_version_1;
  Table children_;
  std::unordered_set<Term> names_;  // of all owners there were
  PositionIndex places_;
  std::uint32_t next_number_ = 0;
  // Every child's owner is by this one; null: they are to be placed all
  std::shared_ptr<const Ring> placed_by_;
  std::uint64_t placed_until_ = 0;  // of the local supervisor's recent changes
  std::vector<Term> look_again_;
};

}  // namespace supervisorring
