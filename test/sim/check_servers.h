// Checks servers on demand by reading each one's journal through a call.
//
// Every server answers, and still has what was imported for it. An acknowledged increment is in its
// journal exactly once, at the position that its reply named. Any other is there at most once.
// A power cut without sync may take what each member has acknowledged within one tenth of a second.
#pragma once

#include <optional>
#include <string>

#include "ledger.h"
#include "sim_cluster.h"

namespace supervisorring::sim {

// REQUIRES: no increment is under way.
std::optional<std::string> check_servers(SimCluster&, const Ledger&, Bank);

}  // namespace supervisorring::sim
