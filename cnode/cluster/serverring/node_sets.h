// What the sources of this room ask of payloads.
#pragma once

#include "cluster/crdt/vclock.h"
#include "supervisorring/crdt.h"

namespace supervisorring::serverring {

bool holds(const Term& set, const Term& element);
Vclock clock_of(const Term& payload);  // a register has none
// A set of nodes that came from elsewhere is one.
Result<bool> check_nodes(const Term& set);

}  // namespace supervisorring::serverring
