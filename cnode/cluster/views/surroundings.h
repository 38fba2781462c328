// The inputs and effects of the agreement on views (views.h).
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "cluster/views/autopilot.h"
#include "cluster/views/electorate.h"
#include "supervisorring/time.h"

namespace supervisorring::views {

inline constexpr Duration kTick = std::chrono::milliseconds(250);

struct Disks {
  bool are_synced = false;  // Writes wait for them.
  bool is_down = false;     // This member's disk fails or hangs.
  NodeSet behind;           // See ViewRules.
  NodeSet failing;          // See VoterFacts.
};

// What the rest of the member knows.
struct Surroundings {
  bool takes_part = false;     // it has joined, and has the data
  bool older_members = false;  // A legacy member is up, which suspends the views.
  bool departing = false;      // it is not up, but has children to hand off
  bool retires = false;
  NodeSet up, nodes;
  NodeSet reachable;  // the connected members that know views
  std::vector<RingWeight> weights;
  Epoch highest_epoch = Epoch::none;  // in the store
  std::size_t cluster_size = 0;       // as expected by the user; 0: unknown
  std::int64_t new_ring = 1;          // see ViewRules
  NodeSet removed;                    // see VoterFacts
  Stopping stop = Stopping::no;
  bool stands_down = false;  // it is in a minority, and has forgotten who holds which child
  NodeSet left;              // see VoterFacts
  VoterMarks overdue;        // likewise
  Electorate electorate;
  Disks disks;
  bool keeps_states = true;  // see ViewRules
  NodeSet hidden;            // These are no candidates, even if they answer probes (links.h).
  NodeSet lease_holders;     // This member has granted them a read lease, which still runs.

  VoterFacts voter_facts() const {
    return {.removed = removed, .failing = disks.failing, .left = left, .overdue = overdue};
  }
};

struct Send {
  Term node, message;
};
// view() is a new one. Send the state of the replicas to its members before any later Send.
struct Installed {
  bool fenced;  // a view has passed without this member, so its instances have been replaced
  ViewScope scope;
};
struct Warn {
  std::string text;
};
// A view has gone on without this node, which an operator has named. Take it out of the ring.
struct Remove {
  Term node;
};
using Effect = std::variant<Send, Installed, Warn, Remove>;

}  // namespace supervisorring::views
