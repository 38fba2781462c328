// The functions of `supervisorring` that look for children and change nothing.
//
//   find/2, which_children/1, count_children/1   answer as the legacy library does
//   whereis/2, locate/2                          return the pid of a child
//   up_in_cluster/1                              returns the members that which_children/1 asks
//   place/2                                      returns where requests for a child go
//   definition/1                                 returns what the supervisor's init/1 gave
#pragma once

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "otp/node/node.h"
#include "otp/util/shared_function.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/bypassed_owners.h"
#include "placement/owners/draining.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

struct LookupParts {
  const RingView& ring;
  const Peers& peers;
  const ViewDriver& views;
  const Supervisors& supervisors;
  OwnerResolver& resolver;
  const Draining& draining;
  const BypassedOwners& bypassed;
};
void define_lookups(Node&, const LookupParts&);

// Asks the local supervisors of these members at once. `then` gets the lists that came in time.
void ask_everybody(ProcessContext&, const std::vector<Term>& up, const Term& sup,
                   const Term& request,
                   SharedFunction<void(ProcessContext&, std::vector<Term>)> then);

// Adds up answers to count_children, and returns a map.
Term summed(const std::vector<Term>& proplists);

}  // namespace supervisorring
