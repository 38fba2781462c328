// LegacyDetector: decides which of the up members run the legacy libraries.
//
// A legacy member suspends the views and their guarantees, so it takes proof. A stalled connection
// is none: silence counts only while gossip sees the member up, and only if it has never said
// hello.
#pragma once

#include <unordered_map>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "cluster/views/view.h"

namespace supervisorring {

// A member that knows views may seem to be a legacy member for this long while its BEAM boots.
inline constexpr Duration kBootingIsNotLegacy = std::chrono::seconds(5);

class LegacyDetector {
 public:
  // It has an entry for each connected member that knows views.
  using Incarnations = std::unordered_map<Term, Term>;
  // These facts speak against taking a member for a legacy one.
  struct Facts {
    const Incarnations& incarnations;
    const NodeSet& apart;  // These members have another store or release.
    const NodeSet& voters;
    const View* view;
    bool has_database;
  };

  LegacyDetector(const RingView& ring, const Peers& peers) : ring_(ring), peers_(peers) {}

  // Returns the legacy members that were up at the last refresh().
  const NodeSet& up() const { return up_; }
  bool any() const { return !up_.empty(); }

  void on_hello(const Term& node);
  // Returns true if any() has changed.
  bool refresh(const Facts&, Instant now);
  // Forgets the hellos of the nodes that are neither connected nor in the ring.
  void prune(const Incarnations&);

 private:
  // Nodes with ever new names must not exhaust the memory.
  static constexpr std::size_t kMaxRemembered = 10'000;

  bool is_legacy(const Term& node, const Facts&, Instant now) const;

  const RingView& ring_;
  const Peers& peers_;
  NodeSet said_hello_;
  std::unordered_map<Term, Instant> silent_since_;  // It has the up members without an incarnation.
  NodeSet up_;
};

}  // namespace supervisorring
