// MembersView: the other members, as the child manager of one supervisor sees them.
//
// It keeps who is up, who runs the supervisor and who leaves, and so says who owns a child: the
// owner on the ring of the up members that may own children, without those that leave.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peer_kind.h"
#include "otp/util/ordered_table.h"
#include "supervisorring/time.h"

namespace supervisorring {

// After a ring change: members may not have the same view of it yet
inline constexpr Duration kViewsDiffer = std::chrono::seconds(5);

// How this member stands in the ring. ChildManager writes it, and its parts read it.
struct LocalStatus {
  bool is_settled = false;  // It has joined, and knows who owns the children.
  bool is_leaving = false;
  bool stands_down = false;  // It is in a minority, and runs no children.
  Instant leaving_since{};
  // The user's list of children is being read again, and nothing is decided by the last one.
  std::optional<Instant> awaits_list_until;
};

class MembersView {
 public:
  using Names = std::set<Term, Precedes>;

  explicit MembersView(Term self);
  void share_rings(std::shared_ptr<RingStore> rings) { rings_ = std::move(rings); }

  // The ring of all up members, and that of those that may own the children. Gives the members that
  // had gone() and are not up any more.
  std::vector<Term> ring_changed(std::shared_ptr<const Ring> up, std::shared_ptr<const Ring> owners,
                                 Instant now);
  // In a view, those who leave have no seats, so the ring of the owners counts as it is.
  void follow_views(bool follows, Instant now) { follows_views_ = follows, look(now); }
  // True: it had gone(), and is back.
  bool peer_is(const Term& node, PeerKind kind);
  // True: that is news, and the ring is another.
  bool leaves(const Term& node, Instant now);
  // It left, as far as was known, and does not. True: the ring is another.
  bool stays(const Term& node, Instant now);
  // Not connected any more. True: it counts as up all the same, and may be back at once.
  bool gone(const Term& node);

  const Term& self() const { return self_; }
  PeerKind kind_of(const Term& node) const;
  // A member of ours that runs this supervisor.
  bool runs_it(const Term& node) const {
    return kind_of(node) == PeerKind::runs_it || kind_of(node) == PeerKind::by_hand;
  }
  bool is_up(const Term& node) const { return up_ && up_->has(node); }
  const Names& leaving() const { return leaving_; }
  // Up and not on the ring(): they leave, are drained, or may not own these children.
  const std::vector<Term>& owning_nothing() const { return owning_nothing_; }
  // The ring has changed, and had a moment before.
  bool views_differ() const { return views_differ_; }

  // Null before the first ring_changed(), as are owners() and ring().
  const std::shared_ptr<const Ring>& up() const { return up_; }
  const std::shared_ptr<const Ring>& owners() const { return owners_; }
  const std::shared_ptr<const Ring>& ring() const { return ring_; }  // owners() but who leaves
  bool nobody() const { return !ring_ || ring_->empty(); }

 private:
  void look(Instant now);

  const Term self_;
  std::shared_ptr<RingStore> rings_ = std::make_shared<RingStore>();
  std::shared_ptr<const Ring> up_, owners_, ring_;
  OrderedTable<Term, PeerKind> peers_;
  Names gone_;  // up and not connected
  Names leaving_;
  std::vector<Term> owning_nothing_;
  Instant views_differ_until_{};
  bool views_differ_ = false;
  bool follows_views_ = false;
};

}  // namespace supervisorring
