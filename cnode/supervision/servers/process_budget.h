// ProcessBudget: how many more servers on demand fit into this member's process table.
//
// All supervisors share the table with the rest of the node, so the budget follows its actual use.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "cluster/member/settings.h"
#include "otp/node/limits.h"
#include "otp/node/node.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

class ProcessBudget {
 public:
  ProcessBudget(const Node& node, const MemberSettings& settings, const Supervisors& supervisors)
      : node_(node), settings_(settings), supervisors_(supervisors) {}

  ResourceUsage usage() const {
    return fuller_of({node_.process_count(), kMaxProcesses},
                     settings_.host->vm_resources().processes);
  }

  std::uint64_t room() const {
    // A module takes a keeper, a front and a handler.
    constexpr std::uint64_t kProcessesOfServer = 3;
    // Callers, connections and commands need processes too, also in the smallest table.
    constexpr std::uint64_t kLeastReserve = 256;
    ResourceUsage table = usage();
    table.used += std::max(table.limit / 20, kLeastReserve);
    // A burst of starts may be ordered before the BEAM reports any of them.
    for (const auto& [name, sup] : supervisors_)
      if (sup->local) table.used += kProcessesOfServer * sup->local->starting();
    return table.left() / kProcessesOfServer;
  }

  // Returns the supervisors that have servers, and allow them to be passivated.
  std::vector<Term> donors() const {
    std::vector<Term> names;
    for (const auto& [name, sup] : supervisors_) {
      const auto& on_demand = sup->flags.on_demand;
      if (on_demand && (on_demand->passivate_after || on_demand->max_active) && sup->local &&
          sup->local->size() > 0)
        names.push_back(sup->name);
    }
    return names;
  }

 private:
  const Node& node_;
  const MemberSettings& settings_;
  const Supervisors& supervisors_;
};

}  // namespace supervisorring
