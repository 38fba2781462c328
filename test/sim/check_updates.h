// Updates: what the rules of ownership promise for each numbered increment.
//
// No increment runs twice. One that was acknowledged is in its counter's journal at the end, so no
// fenced or outdated instance has won. One that was answered `not_written` is not there. The ledger
// marks the increments whose loss the rules allow.
#pragma once

#include <optional>
#include <string>

#include "ledger.h"
#include "sim_cluster.h"

namespace supervisorring::sim {

// It holds under all faults, and sends no message.
std::optional<std::string> check_at_most_once(const SimCluster& cluster, const Ledger& ledger);
// REQUIRES: the cluster has converged.
std::optional<std::string> check_updates(SimCluster& cluster, const Ledger& ledger);

}  // namespace supervisorring::sim
