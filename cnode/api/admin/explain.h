// supervisorring:explain/2 and plan/1: why a child is where it is, and what would move if the ring
// changed. Neither changes anything.
//
// explain(Sup, Id) answers {error, Text} for an id that cannot be placed, else what this member
// knows:
//
//   #{supervisor, id, node => who answers, key => {Sup, Id}, digest => Hex, otp => 25 | 26,
//     point => #{digest => Hex, member => Node, number => 1..300},
//     owner => Node,
//     excluded => [{Node, not_up | Why}],          Why: see supervisorring:why_excluded()
//     members => all | native | beam | [Node],     as the supervisor's definition says
//     members_note => binary(),
//     without_supervisor => [Node],
//     named => boolean(),                          by the definition or a handler's last list
//     here => running | starting | restarting | stopping | terminated | none,
//     pid => pid() | undefined, by => native | beam | none,
//     doing => binary(), next_try_ms => integer() | none,
//     load => map(),       of a server whose holder answers, see placement/stats/server_loads.h
//     failure => none | map()}                     see supervision/supervisor/failing_children.h
//
// plan([{with | without, Node}]) answers {error, Text} for a change that cannot be, else
//
//   #{node, up => [Node], up_then => [Node],
//     supervisors => [#{supervisor, children, moves,
//                       complete => boolean(),     false: there are more than kMaxPlanned
//                       members => all | native | beam | [Node],     as it counts now
//                       excluded => [{Node, Why}],
//                       moves_between => [#{from, to, count, ids => [Id]}]}]}
//
// `from` and `to` are none where nobody may own the child.
#pragma once

#include <cstddef>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "otp/node/node.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/draining.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "storage/stores.h"
#include "supervisorring/worker.h"

namespace supervisorring {

// Children of one supervisor: their ids are held while the plan is made.
inline constexpr std::size_t kMaxPlanned = 200'000;
inline constexpr std::size_t kPlannedAtOnce = 2'000;  // then the node's thread does other things
inline constexpr std::size_t kMaxPlannedIds = 20;     // listed for each pair of members
inline constexpr std::size_t kMaxMemberChanges = 1'000;

struct ExplainParts {
  const RingView& ring;
  const Peers& peers;
  const Supervisors& supervisors;
  OwnerResolver& resolver;
  Draining& draining;
  ChildFaults& faults;
  const Stores& stores;
};
void define_explain(Node&, const ExplainParts&);

}  // namespace supervisorring
