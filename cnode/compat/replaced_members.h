// ReplacedMembers: which name to remove from the ring when a node replaces a member of 6ea0628.
//
// Members of 6ea0628 count every name towards their quorum, and can only be told of a removal.
// A member that does not know the cluster's size takes the place of at most one. These rules apply
// only while a member of an earlier release is up.
#pragma once

#include <cstddef>

#include "member/peers.h"
#include "member/settings.h"
#include "node/process.h"
#include "ownership/departures.h"
#include "ownership/views.h"
#include "ring/ring_view.h"

namespace supervisorring::compat {

class ReplacedMembers {
 public:
  ReplacedMembers(const RingView& ring, const MemberSettings& settings, const Peers& peers,
                  const Departures& departures)
      : ring_(ring), settings_(settings), peers_(peers), departures_(departures) {}

  // Removes the next replaced member, unless the view or the voters are changing.
  void remove_next(ProcessContext&, const Views&, std::size_t cluster_size);
  // Tells whether this member replaces a voter that has yet to go, in a change of its own.
  // `removed`: the names that have been removed from the ring.
  bool awaits_removal(const Views&, std::size_t cluster_size, const NodeSet& removed) const;

 private:
  Term next(const Views&, std::size_t cluster_size) const;  // []: none

  const RingView& ring_;
  const MemberSettings& settings_;
  const Peers& peers_;
  const Departures& departures_;
  bool has_replaced_one_ = false;
};

}  // namespace supervisorring::compat
