// JoinCheck: may this node own its share of what another member's supervisors run?
//
// A child that its owner cannot start is lost. So this node needs a factory for each child of the
// supervisors that it runs, unless their `members` leave it out. A legacy member gives children to
// every member: beside one, this node has to run all its supervisors.
#pragma once

#include <functional>
#include <vector>

#include "otp/supervisor/child_spec.h"
#include "supervisorring/result.h"

namespace supervisorring {

struct RemoteSupervisor {
  Term member;  // who runs it
  Term name;
  // Static ones and those that its handlers name, as far as they could be read
  std::vector<ChildSpec> children;
  bool owned_here = true;  // false: by its `members` this node owns none of them
  // Why this node may not run it beside that member at all; empty: it may
  std::string refused = {};
};

// The classes of the children that this node cannot start; empty: it can start all.
std::string without_class(const std::vector<ChildSpec>& children,
                          const std::function<bool(const ChildSpec&)>& can_start);

// ok(true), or one line that names what this node cannot run.
Result<bool> check_join(const std::vector<RemoteSupervisor>& supervisors,
                        const std::function<bool(const Term& name)>& defined_here,
                        const std::function<bool(const ChildSpec&)>& can_start);

// The specs in a legacy child manager's state (sys:get_state of <Sup>.ChildManager): sup_ref and
// child_specs.
struct LegacyManagerState {
  Term name;
  std::vector<ChildSpec> children;
  std::vector<Term> handlers;
};
Result<LegacyManagerState> read_manager_state(const Term& state);
// The specs in a list. Malformed ones are left out: they do not run there either.
std::vector<ChildSpec> read_specs(const Term& specs);

}  // namespace supervisorring
