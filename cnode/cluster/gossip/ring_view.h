// RingView: what the rest of the program reads about the ring, and how it hears of changes.
//
// The membership's process writes it, on the node's thread, where it is read too. Start children
// only while it is settled(), on the member that owner_of() names. While this member leaves, the
// view no longer holds it although the others still count it: children are handed over first.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "cluster/hash_ring/ring_store.h"
#include "otp/util/shared_function.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

// Members in ascending order of their names.
struct RingState {
  std::vector<Term> up;
  std::vector<Term> nodes;  // all members, up or not
  // Children may run. False until this member is in the ring, or knows that it is alone; while its
  // guard keeps it aside; and in a minority.
  bool settled = false;
  bool leaving = false;  // for good: hand children over and end
  HashFormat format = HashFormat::minor_version_1;
  bool minority = false;          // see partition.h
  std::vector<Term> hidden = {};  // Gossip counts these as up, but an Exclusion hides them.

  bool operator==(const RingState&) const = default;
};

struct RingChange {
  std::vector<Term> old_up, new_up;
  std::vector<Term> old_nodes, new_nodes;
  bool settled = false;
  bool leaving = false;
  bool minority = false;

  bool up_changed() const { return old_up != new_up; }
};

class RingView {
 public:
  using Callback = SharedFunction<void(const RingChange&)>;

  // `rings`: null, unless several views share them.
  explicit RingView(Term self, std::shared_ptr<RingStore> rings = nullptr);
  RingView(const RingView&) = delete;
  RingView& operator=(const RingView&) = delete;

  const Term& self() const { return self_; }
  const std::shared_ptr<const Ring>& ring() const { return ring_; }  // never null; may be empty
  const std::vector<Term>& up() const { return state_.up; }
  const std::vector<Term>& nodes() const { return state_.nodes; }
  const std::vector<Term>& hidden() const { return state_.hidden; }
  bool settled() const { return state_.settled; }
  bool leaving() const { return state_.leaving; }
  bool minority() const { return state_.minority; }
  HashFormat format() const { return state_.format; }
  bool is_up(const Term& node) const;
  bool is_member(const Term& node) const;  // up or not
  // Never null.
  const std::shared_ptr<RingStore>& rings() const { return rings_; }

  // Who owns the child `id` of `supervisor`. See Ring::owner_of().
  Result<Term> owner_of(const Term& supervisor, const Term& id) const {
    return ring_->owner_of(supervisor, id, state_.format);
  }

  // `callback` is called after every change.
  void subscribe(Callback callback);

  // For the membership's process. False when nothing changed.
  bool update(const RingState& state);

 private:
  Term self_;
  RingState state_;
  std::shared_ptr<const Ring> ring_;
  std::shared_ptr<RingStore> rings_;
  std::vector<Callback> subscribers_;
};

}  // namespace supervisorring
